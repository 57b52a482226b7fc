// Selects the worker's environment variables that commands inherit: program and certificate paths, assigned
// GPUs, thread limits, and proxies. Tokens and developer settings are withheld unless an operator lists them.

import { isSystemVariable, variableKey } from "../../../lib/platform/variables.ts";

/** A comma-separated list of extra variables. `skein worker --pass-env` sets it, and `skein up` forwards it. */
export const passEnvName = "SKEIN_PASS_ENV";

export const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** The variables that no slot inherits. The workers of a process share this list, as they share the variables. */
export const buildOnlyNames = new Set<string>();

/** These choose the GPUs that a program sees. */
export const gpuNames: readonly string[] = [
  "CUDA_VISIBLE_DEVICES",
  "CUDA_DEVICE_ORDER",
  "ROCR_VISIBLE_DEVICES",
  "HIP_VISIBLE_DEVICES",
];

const names = new Set([
  ...["PATH", "HOME", "USER", "LOGNAME", "SHELL", "LANG", "LC_ALL", "LC_CTYPE", "TZ"],
  ...["LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH"],
  ...["SSL_CERT_FILE", "SSL_CERT_DIR", "NODE_EXTRA_CA_CERTS", "CURL_CA_BUNDLE"],
  ...["REQUESTS_CA_BUNDLE", "GIT_SSL_CAINFO"],
  // Without these, every command on a machine would use its first GPU.
  ...gpuNames,
  ...["OMP_THREAD_LIMIT", "VECLIB_MAXIMUM_THREADS", "GOMAXPROCS"],
]);
const proxies = new Set(["http_proxy", "https_proxy", "ftp_proxy", "all_proxy", "no_proxy"]);

export function keptEnvironment(env: NodeJS.ProcessEnv): Record<string, string> {
  const passed = new Set(env[passEnvName]?.split(",").map((name) => variableKey(name.trim())));
  const kept: Record<string, string> = {};
  for (const [name, value] of Object.entries(env)) {
    const key = variableKey(name);
    if (value !== undefined && (passed.has(key) || isKept(key, value))) kept[name] = value;
  }
  return kept;
}

/** The number of threads that fit the reserved amounts. */
export function fullCpus(amounts: Readonly<Record<string, number>>): number {
  return Math.max(1, Math.floor((amounts["cpu"] ?? 0) / 1_000));
}

/**
 * Whether the variables name a cluster. Adding a task token could then send it to another cluster, or send the user's
 * token to this one.
 */
export function namesCluster(env: object): boolean {
  return "SKEIN_URL" in env || "SKEIN_TOKEN" in env;
}

function isKept(name: string, value: string): boolean {
  if (names.has(name) || isSystemVariable(name)) return true;
  if (name.startsWith("NVIDIA_") || /_(?:NUM|MAX)_THREADS$/.test(name)) return true;
  // A proxy URL with credentials is a secret.
  return proxies.has(name.toLowerCase()) && !value.includes("@");
}
