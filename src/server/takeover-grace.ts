/**
 * Under --ha, how long the active instance has to recover after a passive one has reached the
 * cluster that both had lost. A new connection works as soon as the network does, whereas an
 * existing one waits for TCP's next retransmission, or for its 5 s read timeout. Without this delay,
 * the passive instance would often win that race, and replace the learner for nothing.
 */
export const TAKEOVER_GRACE_MS = 5_000;
