// Finds the placeholders of a command that are also the syntax of a shell or of a regular expression.
//
// `${price}` may also mean a dollar sign and a value, so a submit refuses it if an input has that field. An escape sequence
// would change existing commands too, so each hint suggests spellings that every worker already understands.

/** `${}`, `${.}`, `\${name}` and `$${name}` are not variables, so they are not ambiguous. */
const shellVariables = /(?<![\\$])\$\{(#|\w+(?:\/\.)?)\}/g;
/** After other text, as in `chr{1}`, a number is a placeholder, as it is in GNU parallel. */
const repetitions = /(?:[)\]]|\\[dsw])\{(\d+)\}/gi;

export interface Ambiguity {
  /** The text between the braces. The ambiguity exists only if an input has this field. */
  readonly field: string;
  readonly conflict: string;
  readonly hint: string;
}

export function ambiguousPlaceholders(argv: readonly string[]): Ambiguity[] {
  const find = (pattern: RegExp, describe: (field: string) => Ambiguity) => {
    const matches = argv.flatMap((argument) => [...argument.matchAll(pattern)]);
    const fields = new Set(matches.map(([, field = ""]) => field));
    return [...fields].map(describe);
  };
  return [...find(shellVariables, asVariable), ...find(repetitions, asRepetition)];
}

function asVariable(field: string): Ambiguity {
  const conflict = `\${${field}} could be a shell's variable, or a dollar sign and the placeholder {${field}}.`;
  const hint = `For the shell's variable, write ${variableSpelling(field)}. For a dollar sign followed by the placeholder's value, write "\\$"{${field}} in a shell script.`;
  return { field, conflict, hint };
}

function variableSpelling(field: string): string {
  if (field === "#") return "$#";
  return field.endsWith("/.") ? `\${${field}/}` : `\${${field}:-}`;
}

function asRepetition(count: string): Ambiguity {
  const conflict = `{${count}} could be a placeholder, or a repetition in a regular expression.`;
  const hint = `For a repetition, write {${count},${count}}. For the placeholder's value, use the column's name, or write ""{${count}} in a shell script.`;
  return { field: count, conflict, hint };
}
