// The options with which `skein master` and `skein up` listen for other machines.

import type { Command } from "commander";

export interface ListenFlags {
  readonly listen?: string | true | undefined;
  readonly advertise?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export function listenOptions(command: Command): Command {
  return command
    .option("--listen [address]", "also serve other machines, by TLS (default: on all addresses)")
    .option("--advertise <address>", "address that others connect to, as behind NAT or a tunnel")
    .option("--cert <file>", "your own certificate for browsers, as PEM; read again on change")
    .option("--key <file>", "the private key of --cert");
}

/** Returns the same options as words for the command line of `skein master`. */
export function listenWords({ listen, advertise, cert, key }: ListenFlags): string[] {
  return Object.entries({ listen, advertise, cert, key }).flatMap(([name, value]) => {
    if (value === undefined) return [];
    return value === true ? [`--${name}`] : [`--${name}`, value];
  });
}
