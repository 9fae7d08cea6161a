import * as z from 'zod';

export const CHECK_RESULT_PATH = '/v1/check-result';

const MEMBER_IDS = z.array(z.string().regex(/^[0-9a-f]{1,16}$/)).readonly();

/** What `check` has found out about the standby's members. One that is in neither list stays as it was. */
export const CHECK_RESULT = z.object({ differing: MEMBER_IDS, equal: MEMBER_IDS });
export type CheckResult = z.infer<typeof CHECK_RESULT>;

/** The reason that the service gives. That of `check` names a key, which /status must not show to everyone. */
export const FOUND_BY_CHECK = 'a check has found differences from the primary';
