// Emits each warning once per process, however many submits cause it.

const warned = new Set<string>();

export function warnOnce(
  warning: string,
  say = (text: string): void => process.emitWarning(text, "SkeinWarning"),
): void {
  if (!warned.has(warning)) say(warning);
  warned.add(warning);
}
