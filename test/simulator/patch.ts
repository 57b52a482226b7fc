// Applies a mutant to the text of one source file, for the hunt and for the quick test of the mutants' texts.

import type { Mutant } from "./mutants.ts";

/** `file` is a path from the repository's root. @throws Error unless each patch finds its text exactly once */
export function patched(mutant: Mutant, file: string, source: string): string {
  let text = source;
  for (const { find, replace } of mutant.patches.filter((patch) => patch.file === file)) {
    const times = text.split(find).length - 1;
    if (times !== 1) throw new Error(staleText(mutant, file, times));
    text = text.replace(find, () => replace);
  }
  return text;
}

export function staleText({ name }: Mutant, file: string, times: number): string {
  return `mutant "${name}": its text is in ${file} ${times} times; bring it up to date`;
}
