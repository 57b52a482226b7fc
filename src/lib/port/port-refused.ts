// The error for a port that cannot be opened as the user asked.

/** `code` is one of Skein's error codes. Callers pass the error through `withSkeinCode`. */
export class PortRefused extends Error {
  readonly code: "usage" | "conflict";
  readonly hint: string;

  constructor(
    code: PortRefused["code"],
    message: string,
    { hint, ...options }: { readonly hint: string; readonly cause?: unknown },
  ) {
    super(message, options);
    this.code = code;
    this.hint = hint;
  }
}
