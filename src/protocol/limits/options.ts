// Limits on the names and options that users give to jobs, queues and apps.
// ../limits.ts describes the format of the comments.

export const optionLimits = {
  // Names and options

  /**
   * Maximum length of the name of a task, a queue, a label, a hook or a worker, and of each name in
   * `retry.finalErrors`.
   * @reached `invalid`.
   * @user
   */
  nameCharsMax: 128,
  /**
   * Maximum length of an app's name or version, as for the name of an npm package.
   * @reached `invalid`.
   * @user
   */
  appLabelCharsMax: 214,
  /**
   * Maximum length of the reason for a cancel, a pause, a cordon or a drain.
   * @reached `invalid`.
   * @user
   */
  reasonCharsMax: 200,
  /**
   * Maximum `retry.attempts` of a task. Only an undo can have unlimited attempts.
   * @reached `invalid`.
   * @user
   */
  attemptsMax: 1_000,
  /**
   * Maximum number of names in `retry.finalErrors`.
   * @reached `invalid`.
   * @user
   */
  finalErrorsMax: 64,
  /**
   * Highest priority. The lowest is its negative.
   * @reached `invalid`.
   * @user
   */
  priorityMax: 1_000,
  /**
   * Maximum `limit` of a concurrency key.
   * @reached `invalid`.
   * @user
   */
  concurrencyMax: 1_000_000,
  /**
   * Maximum number of limits in the `uses` of a task or a step.
   * @reached `invalid`.
   * @user
   */
  usesMax: 10,
  /**
   * Maximum count in the rate of `defineLimit`.
   * @reached `invalid`. Use a larger unit for its costs, or a shorter period.
   * @user
   */
  limitCountMax: 10 ** 12,
  /**
   * Maximum weight of a queue.
   * @reached `invalid`.
   * @user
   */
  queueWeightMax: 1_000_000,
  /**
   * Maximum timeout, backoff or interval (about 31 years), unless it has a lower limit of its own.
   * @reached `invalid`.
   * @user
   */
  durationMaxMs: 10 ** 12,
} as const;
