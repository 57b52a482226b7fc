// Checks the arguments of a stored file's calls. A bundle gets an empty function instead
// (src/sdk/bundling/package-root.ts), because a task's files are created by its slot.

import { checkMethods } from "../options/checker/check-call.ts";
import { atOnce } from "../options/checker/signature.ts";

const signatures = {
  bytes: [],
  arrayBuffer: [],
  text: [],
  stream: atOnce(),
  slice: atOnce("scalar", "scalar"),
  save: ["scalar"],
  path: [],
} as const;

export function skeinCheck(file: { readonly prototype: object }): void {
  checkMethods(file.prototype, signatures, "file.");
}
