/** The environment that a master gets from an application's launcher, the Helm chart and the Compose file. */
import { withFewArenas } from "../../src/cli/daemon/footprint.ts";

export const masterEnv = withFewArenas({}) as Record<string, string>; // It adds only strings.

/** For `ProcessCluster`. Workers get none of it, as in those deployments. */
export function envOfCommand(_dir: string, command?: string): Record<string, string> {
  return command === "master" ? masterEnv : {};
}
