// The markers around the output of a layer's build in an attempt's log. Each begins a separate record on stderr, and is
// followed by a human-readable sentence. They are plain text, so that every version of a master or client passes them on.

export const buildMarks = {
  /** The attempt begins to wait for a layer. */
  begin: "[skein build] ",
  /** It no longer waits, and the build has not failed. */
  end: "[skein build end] ",
} as const;
