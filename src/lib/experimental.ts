// Uses an experimental feature of Node without its warning, which would put plain text into a log of JSON lines or
// into a task's output.

/**
 * A "warning" listener cannot suppress the warning, and `--disable-warning` would hide every experimental warning and
 * cannot be set by a running process. The replacement lasts for one synchronous call, so it swallows no other warning.
 */
export function withoutWarning<T>(use: () => T): T {
  const emitWarning: unknown = Reflect.get(process, "emitWarning");
  process.emitWarning = () => {};
  try {
    return use();
  } finally {
    Reflect.set(process, "emitWarning", emitWarning);
  }
}
