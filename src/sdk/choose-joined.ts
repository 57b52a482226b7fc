// Decides which of the joined clusters, if any, a command or a program should use. It never guesses. This file is loaded
// only on a machine that has joined a cluster.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { leftAddresses } from "../locations/master-addresses.ts";
import { pinOf } from "../lib/tls/certificate.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { parseToken, tokenPrefix } from "../protocol/access/token.ts";
import { SkeinError } from "../protocol/errors.ts";
import { isSameAddress, parseAddresses } from "../client/address.ts";
import { checkToken, type ClusterSettings } from "../client/resolver.ts";
import {
  clusterName,
  isAt,
  isSameCluster,
  joinedFiles,
  personFiles,
  workerFile,
} from "./joined.ts";
import { readIntact, readJoined, rememberMasters, urlsOf, type Joined } from "./joined.ts";
import { dialerFor, type Environment, type Located } from "./locate.ts";

/** These settings include the values of environment variables. */
interface ClusterChoice extends ClusterSettings {
  readonly isTokenOption: boolean;
  readonly dataDir: string;
  /** Leaves out the clusters that a person has joined. */
  readonly onlyDataDir?: boolean;
}

export async function chooseJoined(
  wanted: ClusterChoice,
  env: Environment,
): Promise<Located | undefined> {
  const { url: named, token: given, dataDir } = wanted;
  const joined = named ? await byName(named, wanted, env) : await byDefault(wanted, env);
  if (!joined) return undefined;
  // SKEIN_TOKEN may hold the token of a cluster that runs on this machine, which must not be sent to a joined cluster.
  const token =
    given && (wanted.isTokenOption || given.startsWith(tokenPrefix)) ? given : joined.token;
  checkToken(token, urlsOf(joined));
  const isByAddress = named && named !== clusterName(joined.file) && parseToken(token)?.pin;
  const typed = isByAddress ? parseAddresses(named) : [];
  const learns = joined.role !== "worker" && isSameCluster(token, joined.token);
  return {
    masters: [...new Set([...typed, ...urlsOf(joined)])],
    token,
    dialer: dialerFor(token, dataDir),
    isJoined: true,
    remember: learns ? (urls) => rememberMasters(joined, urls) : undefined,
  };
}

async function byName(
  named: string,
  { dataDir, token }: ClusterChoice,
  env: Environment,
): Promise<Joined | undefined> {
  const file = personFiles(env).find((one) => clusterName(one) === named);
  if (file !== undefined) return readJoined(file);
  // An explicit address and token fully specify the cluster, so no joined cluster is needed.
  if (token?.startsWith(tokenPrefix)) return undefined;
  const urls = parseAddresses(named);
  const all = readIntact(joinedFiles(dataDir, env));
  const there = all.filter((joined) => urls.some((url) => isAt(joined, url)));
  const hasToken = token !== undefined || existsSync(join(dataDir, "token"));
  if (there.length === 0 && !hasToken && personFiles(env).length > 0) {
    const names = personFiles(env).map(clusterName).join(", ");
    throw new SkeinError(
      "unauthorized",
      `${named} is not one of the clusters that this machine has joined: ${names}.`,
      {
        hint: "Use one of these names, or set SKEIN_TOKEN. If a cluster has moved: `skein join NEW-ADDRESS`.",
      },
    );
  }
  const left = leftUrls(dataDir).filter((one) => urls.some((url) => isSameAddress(one, url)));
  if (there.length === 0 || (await runsHere(left, there, dataDir))) return undefined;
  const people = there.filter(({ role }) => role !== "worker");
  if (people.length > 1) throw severalJoined(people.map((joined) => joined.file));
  return people[0] ?? there.find((worker) => !hasKeyOf(worker, dataDir));
}

async function byDefault(
  { dataDir, token, onlyDataDir }: ClusterChoice,
  env: Environment,
): Promise<Joined | undefined> {
  const all = readIntact(joinedFiles(dataDir, env));
  if (await runsHere(leftUrls(dataDir), all, dataDir)) return undefined;
  if (token !== undefined) return all.find((joined) => isSameCluster(token, joined.token));
  const people = onlyDataDir ? [] : personFiles(env);
  if (people.length > 1) throw severalJoined(people);
  const [file = workerFile(dataDir, env)] = people;
  return existsSync(file) ? readJoined(file) : undefined;
}

function severalJoined(files: readonly string[]): SkeinError {
  const names = files.map(clusterName);
  return new SkeinError("usage", `This machine has joined several clusters: ${names.join(", ")}.`, {
    hint: `Select one with --url or SKEIN_URL, as in --url ${names[0]}.`,
  });
}

function leftUrls(dataDir: string): string[] {
  return leftAddresses(dataDir).flatMap(({ url }) => (URL.canParse(url) ? url : []));
}

/** A killed master leaves its address file behind, and its port may since be forwarded to a joined cluster. */
async function runsHere(
  left: readonly string[],
  all: readonly Joined[],
  dataDir: string,
): Promise<boolean> {
  for (const url of left) {
    const others = all.filter((joined) => isAt(joined, url) && !hasKeyOf(joined, dataDir));
    const pins = others.flatMap(({ token }) => parseToken(token)?.pin ?? []);
    const isOther = await Promise.all(pins.map((pin) => opens(new Dialer({ pin }), url)));
    if (!isOther.includes(true) && (await opens(dialerFor("", dataDir), url))) return true;
  }
  return false;
}

/** Whether a master of the joined cluster uses this data directory. */
function hasKeyOf({ token }: Joined, dataDir: string): boolean {
  try {
    return pinOf(readFileSync(join(dataDir, "tls.pem"), "utf8")) === parseToken(token)?.pin;
  } catch {
    return false; // No master has listened here.
  }
}

function opens(dialer: Dialer, url: string): Promise<boolean> {
  return dialer.dial(new URL(url)).then(
    (socket) => socket.destroy().destroyed,
    () => false,
  );
}
