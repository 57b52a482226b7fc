// The options with which `skein master`, `skein gateway` and `skein up` listen for other machines.

import type { Command } from "commander";
import { SkeinError } from "../../protocol/errors.ts";
import { listed } from "../../text/format.ts";

export interface ListenFlags {
  readonly listen?: string | true | undefined;
  readonly advertise?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export function listenOptions(command: Command, how = "over TLS"): Command {
  return command
    .option("--listen [address]", `also serve other machines, ${how} (default: on all addresses)`)
    .option(
      "--advertise <address>",
      "address that others connect to, for example behind NAT or a tunnel",
    )
    .option("--cert <file>", "your own PEM certificate for browsers; reloaded when it changes")
    .option("--key <file>", "the private key for --cert");
}

/** Returns the same options as arguments for `skein master`. */
export function listenWords({ listen, advertise, cert, key }: ListenFlags): string[] {
  return Object.entries({ listen, advertise, cert, key }).flatMap(([name, value]) => {
    if (value === undefined) return [];
    return value === true ? [`--${name}`] : [`--${name}`, value];
  });
}

/** The warning for a master that was started without --listen after workers have joined. */
export function shutOutText(workers: readonly string[], command: "up" | "master"): string {
  const who = `${listed(workers, 3)} ${workers.length > 1 ? "have" : "has"}`;
  return `${who} joined and cannot reach this master. Start it with \`skein ${command} --listen\`.`;
}

/** @throws SkeinError `usage` if several masters would advertise the same port */
export function checkSharedFlags({ listen, advertise }: ListenFlags, masters: number): void {
  if (masters === 1 || advertise === undefined) return;
  if (listen !== undefined && !hasPort(advertise)) return;
  throw new SkeinError("usage", `${masters} masters cannot all be reached at ${advertise}.`, {
    hint: "Use --listen, and pass only a host to --advertise. Each master adds its own port.",
  });
}

/** A URL counts too, because its scheme implies a port. */
export function hasPort(advertise: string): boolean {
  return /:\/\/|^([^:]*|\[.*\]):\d+$/.test(advertise);
}
