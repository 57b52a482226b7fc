// Marks the flags and arguments that docs/stability.md lists as deprecated. They keep working without a warning, but
// help and completion leave them out. The alias of a command is always deprecated.

import { Option, type Argument, type Command } from "commander";

const marked = new WeakSet<Option | Argument>();

export function deprecated<Part extends Option | Argument>(part: Part): Part {
  marked.add(part);
  if (part instanceof Option) part.hideHelp();
  return part;
}

export function isDeprecated(part: Option | Argument): boolean {
  return marked.has(part);
}

export function currentArguments(command: Command): Argument[] {
  return command.registeredArguments.filter((argument) => !isDeprecated(argument));
}
