export {
  type AuthRules,
  deletedByFailback,
  foreignAuth,
  isSessionLease,
  type Ownership,
  ownershipOf,
  removableAuth,
  sharesRanges,
} from '../../ownership/ownership.ts';
