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
  /**
   * Maximum length of a name for `skein.keep` or `skein data put`.
   * @reached The name is rejected.
   * @user
   */
  dataNameCharsMax: 255,
  /**
   * Maximum nesting depth of an event, of the input of an enqueue or a schedule, and of any other JSON in a request.
   * Deeper nesting could overflow the stack of code that traverses the value.
   * @reached `bad_request`, or `invalid` for an enqueue.
   * @user
   */
  nestingMax: 256,
  /**
   * Maximum nesting depth of a result, a step's value, and the input of a run, a map or an invoke. The masters do not
   * traverse these.
   * @reached `bad_input` for an input, and `bad_result` for a script's result. A named job's result or a step's value cannot be read.
   * @user
   */
  valueDepthMax: 10_000,
} as const;
