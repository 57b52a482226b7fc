// A process starts some threads long after its own start, from files that an upgrade in place may have replaced (M11).

import { workerData } from "node:worker_threads";

/** The minor version of package.json. It is repeated here, because that file is replaced too. */
export const threadRelease = "0.12";

/** For a thread that writes stored data. Another release's calls may have other arguments, and it may not read the result. */
export function requireSameRelease(): void {
  if (workerData === threadRelease) return;
  throw new Error(
    "Another version of Skein was installed while this master ran. Restart the master.",
  );
}
