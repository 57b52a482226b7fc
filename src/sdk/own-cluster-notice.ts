// Tells a program that `connect` has started a cluster for it, where that is probably not what it meant.
//
// It is one line on stderr and not a refusal, because programs of earlier releases rely on such a cluster, also
// with NODE_ENV=production. A program asks for the refusal with `temporary: false`.

import { leftAddresses } from "../lib/master-addresses.ts";
import { defaultDataDir, type Environment } from "./locate.ts";

interface ClusterChoice {
  readonly url?: string | undefined;
  readonly token?: string | undefined;
  readonly dataDir?: string | undefined;
  readonly temporary?: boolean | undefined;
}

/** Says at once what looks wrong in the settings. Returns a function for later reasons. It speaks only once. */
export function noticeOwnCluster(
  asked: ClusterChoice,
  env: Environment,
  write: (line: string) => void,
): (reason: string) => void {
  let isSaid = asked.temporary === true;
  const what =
    asked.dataDir === undefined
      ? "a temporary cluster. Its jobs are deleted when this program exits"
      : `a cluster in ${asked.dataDir}. Its jobs run only while this program is running`;
  const say = (reason: string) => {
    if (isSaid) return;
    isSaid = true;
    const advice = "Set SKEIN_URL, or pass { temporary: true } if this is intended.";
    write(`skein: ${reason}. connect() had no address, so it started ${what}. ${advice}\n`);
  };
  const reason = reasonToDoubt(asked, env);
  if (reason) say(reason);
  // A directory keeps its delayed jobs and schedules for the next start.
  return asked.dataDir === undefined ? say : () => {};
}

function reasonToDoubt(asked: ClusterChoice, env: Environment): string | undefined {
  const { url, token, dataDir } = asked;
  if (url !== undefined) return "The url option is empty";
  if (env["SKEIN_URL"] !== undefined) return "SKEIN_URL is empty";
  if (token) return "A token was passed";
  if (env["SKEIN_TOKEN"] || env["SKEIN_TOKEN_FILE"]) return "SKEIN_TOKEN is set";
  if (env["NODE_ENV"] === "production") return "NODE_ENV is production";
  // The CLI finds this cluster without an address. A killed master leaves its address behind.
  const [master] = dataDir === undefined ? leftAddresses(defaultDataDir(env)) : [];
  return master && `A cluster appears to be running at ${master.url}`;
}
