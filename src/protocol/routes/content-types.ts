// The content types of the API's streams.

/** Binary outcome records: see `outcome-stream.ts`. */
export const outcomeStreamType = "application/vnd.skein.outcomes";

/** Server-sent events: see docs/reference/events.md. */
export const eventStreamType = "text/event-stream";
