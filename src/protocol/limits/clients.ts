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
   * Maximum nesting depth of a JSON body, and of an enqueued job's input. Deeper nesting could overflow the stack of
   * code that traverses the value.
   * @reached `bad_request`, or `invalid` for an enqueue.
   * @user
   */
  nestingMax: 256,
  /**
   * Maximum nesting depth of a result, a step's value, and the input of a run or a map. These are sent as lines,
   * which the masters do not traverse.
   * @reached `bad_input` for an input. The task fails with `bad_result`.
   * @user
   */
  valueDepthMax: 10_000,
} as const;
