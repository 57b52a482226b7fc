// Decides which task gets a name in a folder that all tasks of a job share. The answer depends only on the
// order of the claims, so a download that is repeated puts each file where it was.

import { type Claimed, folderContent } from "../../sdk/data/save-files.ts";

export class NameClaims {
  readonly #contents = new Map<string, string>();
  readonly #ignoresCase: boolean;
  readonly #ignoresForm: boolean;

  /** `isOneName` says whether the disk takes two spellings for one name. */
  constructor(isOneName: (a: string, b: string) => boolean) {
    this.#ignoresCase = isOneName("a", "A");
    this.#ignoresForm = isOneName("\u00e9", "e\u0301");
  }

  claim(task: number, wanted: string, content: string): Claimed {
    // A task may itself leave something that is named task-N.
    for (let n = 0; ; n++) {
      const name = n === 0 ? wanted : `task-${task}${n === 1 ? "" : `-${n}`}/${wanted}`;
      const composed = this.#ignoresForm ? name.normalize() : name;
      const key = this.#ignoresCase ? composed.toLowerCase() : composed;
      const needs = new Map([[key, content]]);
      for (const { index } of key.matchAll(/\//g)) needs.set(key.slice(0, index), folderContent);
      if ([...needs].some(([path, is]) => (this.#contents.get(path) ?? is) !== is)) continue;
      const isNew = !this.#contents.has(key);
      for (const [path, is] of needs) this.#contents.set(path, is);
      return { name, isNew };
    }
  }
}
