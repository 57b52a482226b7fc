// Reads --proxy-port and its variable, for `skein master` and `skein up`.

import { Option } from "commander";
import { wholeNumber } from "../invocation/options.ts";
import type { Io } from "../process/io.ts";
import { usageError } from "../text/errors.ts";

export interface ProxyFlag {
  readonly proxyPort?: number | undefined;
}

const parsePort = wholeNumber(1, 65_535);

export function proxyOption(): Option {
  const help = "plain HTTP port for a proxy that terminates TLS (SKEIN_PROXY_PORT)";
  return new Option("--proxy-port <port>", help).argParser(parsePort);
}

/** @throws SkeinError `usage` */
export function proxyPortOf({ proxyPort }: ProxyFlag, env: Io["env"]): number | undefined {
  const text = env["SKEIN_PROXY_PORT"];
  if (proxyPort !== undefined || !text) return proxyPort;
  try {
    return parsePort(text);
  } catch {
    throw usageError(
      "SKEIN_PROXY_PORT is not a valid port number.",
      text.startsWith("tcp://")
        ? "Kubernetes sets it for a Service named skein-proxy. Set `enableServiceLinks: false` on the pod."
        : "Use a number from 1 to 65535, such as 7430.",
    );
  }
}
