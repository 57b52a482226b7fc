// The secret environment variables that only a daemon may read, and the files that they refer to.

import type { Environment } from "./locate.ts";

const ofDaemons =
  /^SKEIN_(JOURNAL|CLUSTER|STORE|KEY|(WORKER_|GATEWAY_)?TOKEN|APP_TOKENS?|LISTEN|ADVERTISE|PROXY_PORT|DATABASE_MAX)(_|$)/;

/** Leaves out the secrets and the addresses, which a child process must not inherit. */
export function withoutSecrets(env: Environment): Environment {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !ofDaemons.test(name)));
}

/** The files that hold the secrets of this environment. */
export function secretFiles(env: Environment): string[] {
  const names = Object.keys(env).filter((name) => ofDaemons.test(name) && name.endsWith("_FILE"));
  return names.flatMap((name) => env[name] || []);
}
