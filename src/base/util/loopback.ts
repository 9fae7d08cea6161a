/** Matches loopback hosts, also in the form that they have in a URL. */
export const LOOPBACK = /^(127\.|\[?::1\]?$|localhost$)/;
