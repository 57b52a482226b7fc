// Says where the code of a hosted worker's thread is. The package's bundle replaces this module with one that
// contains the code, because an application's bundler would not copy a second file.

import { runnableFile } from "../../lib/thread.ts";

/** The first argument of `new Worker`, and its option `eval`. */
export function threadCode(): { readonly code: string; readonly isSource: boolean } {
  return { code: runnableFile(new URL("./thread-main.ts", import.meta.url)), isSource: false };
}
