export { DEAD, fakeMember } from '../../check/fake-member.ts';
