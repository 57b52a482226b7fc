// Finds the installers that a worker has. A worker never downloads one.

import { accessSync, constants, statSync } from "node:fs";
import { delimiter, isAbsolute, join } from "node:path";
import { toolPrograms, type Tool } from "../protocol/compute/tools.ts";

export function findTools(path = ""): Tool[] {
  // A build has a different working directory, so a relative PATH entry would not work there.
  const folders = path.split(delimiter).filter((folder) => isAbsolute(folder));
  const has = (program: string) => folders.some((folder) => isProgram(join(folder, program)));
  // Object.keys loses the type of the keys.
  return (Object.keys(toolPrograms) as Tool[]).filter((tool) => toolPrograms[tool].some(has));
}

function isProgram(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    // A shell would skip this file too.
    return false;
  }
}
