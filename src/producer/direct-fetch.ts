// Detects whether Node's `fetch` would connect as a link does: directly, and with the default TLS options.
//
// A program may give `fetch` an outbound proxy, its own certificates or a mock. A link would silently bypass all of
// these, and take the token along. An option could not replace this check, because that setup is often outside the
// program, as in a preloaded module.
//
// Node has no API for this question, so this reads undici's private fields, and any dispatcher that is not recognized
// counts as customized. A change in undici can therefore only cost the link. A `fetch` that was replaced before this
// module was loaded goes unnoticed.

const originalFetch = globalThis.fetch;
/** Each version of undici reads one of these, and a process may have several versions. */
const dispatcherKeys = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

export function isFetchDirect(): boolean {
  if (globalThis.fetch !== originalFetch) return false;
  return dispatcherKeys.every((key) => isDefault(Reflect.get(globalThis, key)));
}

/**
 * Whether `fetch` is Node's own, and has not been loaded yet. Loading it takes longer than the rest of a short program.
 * The function's source reveals a replacement no matter when it was installed, because only Node's own `fetch` can load
 * an internal module.
 */
export function isFetchUnused(): boolean {
  if (dispatcherKeys.some((key) => key in globalThis)) return false;
  return String(globalThis.fetch).includes("internal/deps/undici");
}

function isDefault(dispatcher: object | undefined): boolean {
  // The wrapper only adapts the dispatcher of the newer key.
  if (!dispatcher || dispatcher.constructor.name === "Dispatcher1Wrapper") return true;
  if (dispatcher.constructor.name !== "Agent") return false;
  // `compose` returns a proxy of the agent, with another `dispatch`.
  if (Reflect.get(dispatcher, "dispatch") !== Object.getPrototypeOf(dispatcher).dispatch)
    return false;
  if (hiddenField(dispatcher, "factory")?.name !== "defaultFactory") return false;
  const options = hiddenField(dispatcher, "options");
  if (!options) return false;
  return !(options.connect ?? options.tls ?? options.socketPath ?? options.localAddress);
}

interface Hidden {
  readonly factory: { readonly name: string };
  readonly options: Partial<Record<"connect" | "tls" | "socketPath" | "localAddress", unknown>>;
}

function hiddenField<Name extends keyof Hidden>(
  agent: object,
  name: Name,
): Hidden[Name] | undefined {
  const key = Object.getOwnPropertySymbols(agent).find((one) => one.description === name);
  return key && Reflect.get(agent, key);
}
