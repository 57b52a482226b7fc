// Finds the cluster and its token. It tries flags, then the environment, then the data directory, where
// running masters leave their addresses and token.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { createClient, type Client, type Transport } from "../../client/index.ts";
import { leftAddresses, mastersDir } from "../../lib/master-addresses.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { defaultDataDir, findToken, parseMasters } from "../../sdk/locate.ts";
import type { Io } from "../process/io.ts";
import { duration } from "../text/format.ts";
import { httpTransport } from "./http-transport.ts";
import { networkReason } from "./network-reason.ts";

export interface ClusterOptions {
  readonly url?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly data?: string | undefined;
  readonly json?: boolean | undefined;
}

export interface Cluster {
  readonly masters: readonly string[];
  readonly token: string;
  /** The advice to show if no master responds. */
  readonly hint: string;
}

/** How long to retry a failed connection if no master has responded yet. */
const firstContactMs = 1_000;
/** Connection failures are reported once they last this long. */
const quietMs = 1_000;
const retryMs = 30_000;
const portDefault = 7420;
const startOne = "Start one with `skein up`, or name another with --url or SKEIN_URL.";

/** `say` receives messages about persistent connection failures. */
export async function connectClient(
  options: ClusterOptions,
  env: Io["env"],
  say: (text: string) => void,
): Promise<Client> {
  const cluster = await findCluster(options, env);
  return createClient({
    masters: cluster.masters,
    token: cluster.token,
    retryMs,
    transport: reportingFailures(httpTransport, cluster, say),
  });
}

export async function findCluster(options: ClusterOptions, env: Io["env"]): Promise<Cluster> {
  const place = await findMasters(options, env);
  return { ...place, token: await tokenFor(options, env) };
}

async function findMasters(
  { url, data, tokenFile }: ClusterOptions,
  env: Io["env"],
): Promise<Omit<Cluster, "token">> {
  const dir = data ?? defaultDataDir(env);
  // --data overrides SKEIN_URL only if a master has run there. A remote worker uses --data just for its own
  // files.
  const left = leftAddresses(dir);
  const named = url ?? (data === undefined || left.length === 0 ? env["SKEIN_URL"] : undefined);
  if (named) return { masters: parseMasters(named), hint: startOne };
  if (left.length > 0) {
    const gone =
      left.length === 1
        ? `The master that left its address in ${dir} is gone: start it`
        : `The ${left.length} masters that left their addresses in ${dir} are gone: start them`;
    return { masters: left.map((one) => one.url), hint: `${gone} again with \`skein up\`.` };
  }
  if (tokenFile !== undefined || env["SKEIN_TOKEN"]) {
    return { masters: [`http://127.0.0.1:${portDefault}`], hint: startOne };
  }
  throw new SkeinError(
    "unreachable",
    `No cluster is known here: SKEIN_URL is not set, and there is no ${join(mastersDir(dir), "*", "address")}.`,
    { hint: startOne },
  );
}

async function tokenFor(options: ClusterOptions, env: Io["env"]): Promise<string> {
  const { tokenFile, data } = options;
  if (tokenFile !== undefined) {
    const text = await readFile(tokenFile, "utf8").catch((cause: unknown) => {
      throw new SkeinError("unauthorized", `The token file ${tokenFile} cannot be read.`, {
        cause,
        hint: "Name a file that holds the cluster's token.",
      });
    });
    return text.trim();
  }
  // Likewise, prefer the token in --data only if a master has run there.
  const own =
    data !== undefined && leftAddresses(data).length > 0 ? await readOwn(data) : undefined;
  return own ?? findToken({ dataDir: data }, env);
}

async function readOwn(data: string): Promise<string | undefined> {
  const text = await readFile(join(data, "token"), "utf8").catch(() => undefined);
  return text?.trim();
}

/** Wraps a transport to report failures during retries, and to give up early if no master ever responded. */
function reportingFailures(
  transport: Transport,
  cluster: Cluster,
  say: (text: string) => void,
): Transport {
  let answered = false;
  let troubleSince: number | undefined;
  let told = false;
  return async (request) => {
    try {
      const response = await transport(request);
      if (told) say("The master is responding again.");
      [answered, troubleSince, told] = [true, undefined, false];
      return response;
    } catch (cause) {
      if (request.signal?.aborted) throw cause;
      const why = networkReason(cause);
      troubleSince ??= performance.now();
      const spentMs = performance.now() - troubleSince;
      const { host } = new URL(request.url);
      if (!answered && spentMs >= firstContactMs) {
        const where = cluster.masters.length > 1 ? cluster.masters.join(", ") : host;
        const message = `No master answers at ${where}: ${why} (tried for ${duration(spentMs)}).`;
        throw new SkeinError("unreachable", message, { cause, hint: cluster.hint });
      }
      if (!told && spentMs >= quietMs) {
        told = true;
        say(`${host} does not answer (${why}); trying again for ${retryMs / 1_000} s.`);
      }
      throw cause;
    }
  };
}
