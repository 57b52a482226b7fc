// Finds the address of a worker's port, and checks that this worker answers there.
//
// The worker chooses the port and may advertise a host, so neither is trusted:
// - The probe is one fixed request without a secret. On another machine it is sent only to the owner of the pin.
// - Peers learn an address only after the probe, and as an IP address, so a name cannot be pointed elsewhere.
// - A worker on another machine cannot name loopback or link-local addresses.

import { BlockList, isIP } from "node:net";
import { isLoopback } from "../../../lib/tls/dialer.ts";
import type { Endpoint, OfferedPort } from "./blob-ports.ts";

export interface ProbePorts {
  /** The host under which other machines reach this master, if it listens for them. */
  ownHost(): string | undefined;
  /** Returns the IP addresses of a host name. */
  lookup(host: string): Promise<readonly string[]>;
  /** Returns what the port says that it is. */
  ping(peer: { readonly address: string; readonly pin?: string }): Promise<string | undefined>;
}

/** @throws Error that says why the port cannot be used */
export async function probePort(port: OfferedPort, ports: ProbePorts): Promise<Endpoint> {
  const { offer, id, incarnation } = port;
  const { pin, advertise } = offer;
  const from = parse(port.remote, 0).host;
  const isLocal = isLoopback(from);
  const urlOf = (host: string, number: number) =>
    `${pin === undefined ? "http" : "https"}://${isIP(host) === 6 ? `[${host}]` : host}:${number}`;
  const firstAnswer = async (hosts: readonly string[], number: number) => {
    const addresses = hosts.map((host) => urlOf(host, number));
    for (const address of addresses) {
      const said = await ports.ping({ address, ...(pin !== undefined && { pin }) });
      if (said === `${id} ${incarnation}`) return address;
    }
    throw new Error(`it does not respond at ${addresses.join(" or ")}`);
  };
  const ownHost = ports.ownHost();
  if (pin === undefined && (!isLocal || ownHost !== undefined)) {
    throw new Error("it listens only on loopback");
  }
  if (advertise === undefined) {
    const address = await firstAnswer([isLocal ? "127.0.0.1" : from], offer.port);
    if (!isLocal || ownHost === undefined) return { address };
    return { address: urlOf(ownHost, offer.port), local: address };
  }
  const told = parse(advertise, offer.port);
  const found = isIP(told.host) === 0 ? await ports.lookup(told.host) : [told.host];
  const allowed = found.filter((host) => {
    if (isIn(loopback, host)) return isLocal;
    return pin !== undefined && (host === from || !isIn(special, host));
  });
  if (allowed.length === 0)
    throw new Error(`other workers are not allowed to connect to ${told.host}`);
  return { address: await firstAnswer(allowed.slice(0, 2), told.port) };
}

function parse(address: string, usualPort: number): { host: string; port: number } {
  if (isIP(address) === 6) return { host: address, port: usualPort };
  const [, inBrackets, plain, digits] =
    /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i.exec(address) ?? [];
  const [host, port] = [inBrackets ?? plain, Number(digits ?? usualPort)];
  if (host === undefined || port < 1 || port > 65_535) {
    throw new Error("its address is neither HOST nor HOST:PORT");
  }
  return { host, port };
}

const loopback = listOf(["127.0.0.0/8", "::1/128"]);
/** Unspecified, link-local, multicast and reserved addresses. */
const special = listOf([
  "0.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/3",
  "::/128",
  "fe80::/10",
  "ff00::/8",
]);

function listOf(subnets: readonly string[]): BlockList {
  const list = new BlockList();
  for (const [start = "", bits] of subnets.map((subnet) => subnet.split("/"))) {
    list.addSubnet(start, Number(bits), familyOf(start));
  }
  return list;
}

function familyOf(host: string): "ipv4" | "ipv6" {
  return isIP(host) === 6 ? "ipv6" : "ipv4";
}

const isIn = (list: BlockList, host: string): boolean => list.check(host, familyOf(host));
