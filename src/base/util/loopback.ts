/** Matches loopback hosts, including the bracketed IPv6 form used in URLs. */
export const LOOPBACK = /^(127\.|\[?::1\]?$|localhost$)/;
