// Measures the network path from this machine to one address of a master.

import { addresses } from "../../client/index.ts";
import { isSilence, slowMasterHint } from "../../client/transport.ts";
import { DialRefused } from "../../lib/tls/opening.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { limits } from "../../protocol/limits.ts";
import { isSuccess } from "../../protocol/responses.ts";
import type { Cluster } from "../connection/connection.ts";
import { networkReason } from "../connection/network-reason.ts";
import type { Io } from "../process/io.ts";
import type { Reached } from "./cluster-checks.ts";
import { probePort } from "./machine.ts";
import { adviceFor, type PacketProbe, type Cause } from "./network-checks.ts";

/** With its headers, such a message has about 1 KB and fits one packet on any link. */
const smallBytes = 512;
/** TCP has resent a lost packet several times by then. */
const silenceMs = 5_000;

const causes: Readonly<Record<string, Cause>> = {
  ENOTFOUND: "name",
  EAI_AGAIN: "name",
  ECONNREFUSED: "refused",
  EHOSTUNREACH: "route",
  ENETUNREACH: "route",
  EADDRNOTAVAIL: "route",
  ECONNRESET: "reset",
};

export async function reach(address: string, cluster: Cluster, io: Io): Promise<Reached> {
  const begin = performance.now();
  try {
    const response = await senderTo(address, cluster, io)("version");
    const ms = performance.now() - begin;
    const date = Date.parse(response.header("date") ?? "");
    // The Date header is rounded down, by 500 ms on average.
    const clockMs = Number.isNaN(date) ? undefined : date + 500 - io.now();
    return { address, ms, clockMs };
  } catch (error) {
    if (io.signal.aborted) throw error;
    const failed = { address, ms: undefined };
    if (error instanceof DialRefused) return { ...failed, why: error.message, todo: error.hint };
    const todo = address.startsWith("https:")
      ? await diagnose(new URL(address), error)
      : isSilence(error)
        ? slowMasterHint
        : undefined;
    return { ...failed, why: networkReason(error), todo };
  }
}

async function diagnose({ hostname, port: text }: URL, error: unknown): Promise<string> {
  const port = Number(text || 443);
  const cause = error instanceof Error && "code" in error ? causes[String(error.code)] : undefined;
  if (cause) return adviceFor(cause, port);
  const accepts = (await probePort(hostname.replace(/^\[|\]$/g, ""), port)) === undefined;
  return adviceFor(accepts ? "stalled" : "silent", port);
}

/** Returns undefined if the master refuses a probe, which then proves nothing. */
export async function probePackets(
  address: string,
  cluster: Cluster,
  io: Io,
): Promise<PacketProbe | undefined> {
  const isServed = async (sentBytes: number, answerBytes: number) => {
    const body = JSON.stringify({ padding: "x".repeat(sentBytes), answerBytes });
    const send = senderTo(address, cluster, io);
    // The first response on a connection shares its packet with the end of the TLS handshake.
    const response = await send("version")
      .then(() => send("probe", body))
      .catch(() => undefined);
    io.signal.throwIfAborted();
    return response && isSuccess(response);
  };
  const [small, out, back] = await Promise.all([
    isServed(smallBytes, smallBytes),
    isServed(limits.probeBytesMax, 0),
    isServed(0, limits.probeBytesMax),
  ]);
  if ([small, out, back].includes(false)) return undefined;
  return { address, small: small !== undefined, out: out !== undefined, back: back !== undefined };
}

/** Asks exactly this address, on a connection of its own. A client would fail over to another master. */
function senderTo(address: string, { token, dialer }: Cluster, { signal }: Io) {
  const transport = httpTransportBy(dialer.limitedTo(silenceMs));
  return async (route: "version" | "probe", body?: string) => {
    const [method, path] = addresses[route];
    const url = new URL(path, address).href;
    const typed = body !== undefined && { "content-type": "application/json" };
    const headers = { authorization: `Bearer ${token}`, ...typed };
    const response = await transport({ method, url, headers, body, signal, silenceMs });
    await response.text();
    return response;
  };
}
