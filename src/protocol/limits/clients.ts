// The limits that clients apply. They import only this file, so that a short command loads little.
// ../limits.ts describes the format of the comments.

export const clientLimits = {
  // Clients

  /**
   * Number of recent idempotency keys remembered per SDK client.
   * @reached An older request is rejected with `key_expired`.
   */
  clientWindow: 1_024,
  /**
   * Maximum number of master addresses that a client remembers, whether configured or discovered.
   * @reached Further discovered addresses are ignored. Configured addresses are always retained.
   */
  mastersKnownMax: 16,
} as const;
