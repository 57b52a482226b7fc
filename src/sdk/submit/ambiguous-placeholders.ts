// Finds the placeholders of a command that are also the syntax of a shell or of a regular expression.
//
// They are replaced like any other, because `${price}` may well mean a dollar sign and a value. An escape sequence
// would change existing commands too, so each warning suggests spellings that every worker already understands.

/** `${}` and `${.}` mean nothing to a shell, so they are not ambiguous. */
const shellVariables = /\$\{(#|\w+(?:\/\.)?)\}/g;
/** After other text, as in `chr{1}`, a number is a placeholder, as it is in GNU parallel. */
const repetitions = /(?:[)\]]|\\[dsw])\{(\d+)\}/gi;

export interface Ambiguity {
  /** The text between the braces. The warning applies only if an input has this field. */
  readonly field: string;
  readonly warning: string;
}

export function ambiguousPlaceholders(argv: readonly string[]): Ambiguity[] {
  const find = (pattern: RegExp, warningOf: (field: string) => string) => {
    const matches = argv.flatMap((argument) => [...argument.matchAll(pattern)]);
    const fields = new Set(matches.map(([, field = ""]) => field));
    return [...fields].map((field) => ({ field, warning: warningOf(field) }));
  };
  return [...find(shellVariables, variableWarning), ...find(repetitions, repetitionWarning)];
}

function variableWarning(field: string): string {
  return `Skein replaces the placeholder {${field}} in \${${field}} before a shell can expand it. For the shell's variable, write ${variableSpelling(field)}. For a dollar sign followed by the placeholder's value, write "\\$"{${field}} in a shell script.`;
}

function variableSpelling(field: string): string {
  if (field === "#") return "$#";
  return field.endsWith("/.") ? `\${${field}/}` : `\${${field}:-}`;
}

function repetitionWarning(count: string): string {
  return `Skein replaces the placeholder {${count}} even in a regular expression. For a repetition, write {${count},${count}}. For the placeholder's value, use the column's name, or write ""{${count}} in a shell script.`;
}
