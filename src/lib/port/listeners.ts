// Opens the port of a master or a gateway, and knows the address that others should dial. Without TLS the HTTP
// server itself listens, on loopback (D2). With TLS a shared port stands in front of it.

import { isIPv4, type AddressInfo } from "node:net";
import { hostname } from "node:os";
import { systemClock } from "../clock.ts";
import { onEveryTick } from "../deadline.ts";
import { isLoopback } from "../tls/dialer.ts";
import { PortRefused } from "./port-refused.ts";
import { isPortTaken, listenOn } from "./listen-on.ts";
import { namesLoopback, type ListenPlan } from "./listen-options.ts";
import { inUrl, ownAddresses } from "./own-address.ts";
import type { KeyPair } from "./own-certificate.ts";
import { SharedPort, type SharedPortOptions } from "./shared-port.ts";

export interface ListenersOptions extends Omit<SharedPortOptions, "tls" | "clock"> {
  readonly plan: ListenPlan;
  /** The key that clients pin, if the plan has TLS. */
  readonly tls: KeyPair | undefined;
  /** Called with the new address when this machine has lost the one that was chosen. */
  readonly onMoved: (address: string) => void;
}

export interface Listeners {
  /** The address for programs on this machine: plain HTTP on loopback. */
  readonly url: string;
  /** The address for other machines. */
  readonly address: string;
  close(): Promise<void>;
}

/** How often the machine's addresses and the certificate's files are read. */
const pollMs = 1_000;
const portsTriedMax = 100;

export function openListeners(options: ListenersOptions): Promise<Listeners> {
  return options.tls ? openShared(options, options.tls) : openPlain(options);
}

export async function openShared(
  options: Omit<ListenersOptions, "tls">,
  tls: KeyPair,
): Promise<Listeners & { readonly port: number; stopAccepting(): void }> {
  const { plan } = options;
  const shared = new SharedPort({ ...options, tls, clock: systemClock });
  const { certificate, host } = plan;
  if (certificate) shared.present(certificate.pair);
  const bound = await listenOnFree(shared, plan);
  if (host !== undefined && isLoopback(bound.address) && !namesLoopback(host)) {
    await shared.close();
    const message = `${host} resolves to ${bound.address} here, which no other machine can reach.`;
    throw new PortRefused("usage", message, { hint: `Use \`--listen --advertise ${host}\`.` });
  }
  const { address, poll } = addressOf(bound, options);
  const stopPolling = onEveryTick(systemClock, pollMs, () => {
    poll?.();
    void certificate?.poll().then((isNew) => isNew && shared.present(certificate.pair));
  });
  const close = () => {
    stopPolling();
    return shared.close();
  };
  const { port } = bound;
  const stopAccepting = () => shared.stopAccepting();
  return { url: `http://127.0.0.1:${port}`, address, port, stopAccepting, close };
}

async function openPlain({ http, plan }: ListenersOptions): Promise<Listeners> {
  const { host = "127.0.0.1" } = plan;
  const listen = (_host: string | undefined, at: number) => listenOn(http, host, at);
  const { port } = await listenOnFree({ listen }, plan);
  const url = `http://${inUrl(host)}:${port}`;
  // The caller closes its own server.
  return { url, address: plan.advertise?.(port) ?? url, close: async () => {} };
}

/** Takes the plan's port or, if the plan allows it, the next free one. */
export async function listenOnFree(
  shared: Pick<SharedPort, "listen">,
  { host, port, nextPort }: ListenPlan,
): Promise<AddressInfo> {
  for (let tries = 0; ; tries++) {
    try {
      return await shared.listen(host, port === 0 ? 0 : port + tries);
    } catch (error) {
      // A port that is free on the named address may be taken on loopback.
      const mayRetry = (nextPort || port === 0) && tries < portsTriedMax && port + tries < 65_535;
      if (!mayRetry || !isPortTaken(error)) throw error;
    }
  }
}

/** A chosen address is kept for as long as the machine has it, even if a better one appears. */
function addressOf(
  { address: bound, port }: AddressInfo,
  { plan, log, onMoved }: Omit<ListenersOptions, "tls">,
): { readonly address: string; readonly poll?: () => void } {
  const urlOf = (host: string) => `https://${inUrl(host)}:${port}`;
  if (plan.advertise) return { address: plan.advertise(port) };
  if (bound !== "::" && bound !== "0.0.0.0") return { address: urlOf(plan.host ?? bound) };
  const served = () => {
    const found = ownAddresses().filter((one) => bound === "::" || isIPv4(one));
    return found.length === 0 && plan.loopbackIfOffline ? ["127.0.0.1"] : found;
  };
  let [chosen = ""] = served();
  if (chosen === "") {
    const todo = "Connect it to a network, or specify its address with --advertise.";
    log.warn("this machine has no network address; using its host name instead", { todo });
  }
  const poll = () => {
    const now = served();
    if (now[0] === undefined || now.includes(chosen)) return;
    chosen = now[0];
    onMoved(urlOf(chosen));
  };
  return { address: urlOf(chosen || ownName()), poll };
}

function ownName(): string {
  const name = hostname().toLowerCase();
  return /^[a-z][\w.-]*$/.test(name) && !name.startsWith("localhost") ? name : "unknown.invalid";
}
