// Decides which task gets a name in a folder that all tasks of a job share. The answer depends only on the
// order of the claims, so a download that is repeated puts each file where it was.

import { withCompanions } from "../../files/result-numbers.ts";
import { type Claimed, folderContent } from "../../sdk/data/save-files.ts";

export class NameClaims {
  readonly #contents = new Map<string, string>();
  readonly #ignoresCase: boolean;
  readonly #ignoresForm: boolean;

  /** `isOneName` returns whether the file system treats two spellings as the same name. */
  constructor(isOneName: (a: string, b: string) => boolean) {
    this.#ignoresCase = isOneName("a", "A");
    this.#ignoresForm = isOneName("\u00e9", "e\u0301");
  }

  /** The files of a task that must move to its own directory: those in conflict, and their companions. */
  displaced(contents: ReadonlyMap<string, string>): Set<string> {
    const isInConflict = (name: string) => !this.#needs(name, contents.get(name) ?? "");
    return withCompanions([...contents.keys()], isInConflict);
  }

  claim(task: number, wanted: string, content: string, isDisplaced = false): Claimed {
    // A task may itself leave something that is named task-N.
    for (let n = isDisplaced ? 1 : 0; ; n++) {
      const name = n === 0 ? wanted : `task-${task}${n === 1 ? "" : `-${n}`}/${wanted}`;
      const needs = this.#needs(name, content);
      if (!needs) continue;
      const isNew = needs.some(([path]) => !this.#contents.has(path));
      for (const [path, is] of needs) this.#contents.set(path, is);
      return { name, isNew };
    }
  }

  /**
   * Returns the content that a path and each of its parents must have, or undefined if one is already claimed for
   * another.
   */
  #needs(name: string, content: string): [path: string, is: string][] | undefined {
    const composed = this.#ignoresForm ? name.normalize() : name;
    const key = this.#ignoresCase ? composed.toLowerCase() : composed;
    const needs: [string, string][] = [[key, content]];
    for (const { index } of key.matchAll(/\//g)) needs.push([key.slice(0, index), folderContent]);
    return needs.every(([path, is]) => (this.#contents.get(path) ?? is) === is) ? needs : undefined;
  }
}
