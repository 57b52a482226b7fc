// A slot is started in its own folder, unless it is an app's. User code may change directory later, so the path is
// read at once.

import { folderEnvName } from "../common/app-launch.ts";

export const slotFolder = process.env[folderEnvName] ?? process.cwd();
