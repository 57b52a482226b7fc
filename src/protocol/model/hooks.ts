// The events that hooks react to, and the reserved names of their jobs.

export const hookEventTypes = [
  "job.failed",
  "job.succeeded",
  "job.cancelled",
  "trouble.began",
  "trouble.ended",
] as const;
export type HookEventType = (typeof hookEventTypes)[number];

export const hooksQueue = "hooks";

/** The task of a webhook's jobs. Users' names cannot begin with a colon. */
export const webhookTask = ":webhook";

/** The prefix of a hook job's input. Stored inputs have it, so it must not change. */
export const hookInputStart = '{"skeinHook":';
