// Lets a program declare the names of its events, so that the compiler finds a misspelled one.

declare global {
  // It is global because a sender and its task may import different entry points of Skein.
  /** @deprecated Declare each task's `events` in `defineTask`. */
  interface SkeinTypes {}
}

/** The name of an event. It is any string, unless the program lists its `events` in the deprecated `SkeinTypes`. */
export type EventName = SkeinTypes extends { readonly events: infer Name extends string }
  ? Name
  : string;
