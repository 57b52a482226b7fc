// A slot starts in its own folder, unless it runs an app. User code may change the directory later, so the path is read
// at import time.

import { folderEnvName } from "../common/app-launch.ts";

export const slotFolder = process.env[folderEnvName] ?? process.cwd();
