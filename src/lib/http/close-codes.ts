// The close codes of WebSockets (RFC 6455, section 7.4.1).

export const closeCodes = {
  goingAway: 1001,
  abnormal: 1006,
  malformed: 1008,
  tryAgainLater: 1013,
} as const;
