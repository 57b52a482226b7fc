// The environment of a job: the layers that a worker prepares before it runs a task.

import type { CommandFile, Labels } from "../model.ts";

export interface Layer {
  /** A word for people, such as "conda". */
  readonly name: string;
  readonly files: readonly CommandFile[];
  /** The command that runs in the layer's folder, once the files are there. */
  readonly prepare?: readonly string[] | undefined;
  readonly timeoutMs?: number | undefined;
  /** The submitter's folders of the same npm packages, and a digest of their versions. No hash covers this. */
  readonly local?: { readonly packages: Labels; readonly digest: string } | undefined;
  /** Covers the files, the command, the revision and the layer before. */
  readonly hash: string;
}

export interface JobEnvironment {
  readonly layers: readonly Layer[];
  readonly revision?: string | undefined;
}
