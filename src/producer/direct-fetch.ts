// Tells whether Node's `fetch` would connect as a link does: directly, and with the default TLS options.
//
// A program may give `fetch` an outbound proxy, its own certificates or a mock. A link would bypass all of these, and
// take the token along. Node has no API for this question, so whatever is not recognized counts as customized.

const originalFetch = globalThis.fetch;
/** Each version of undici reads one of these, and a process may have several versions. */
const dispatcherKeys = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

export function isFetchDirect(): boolean {
  if (globalThis.fetch !== originalFetch) return false;
  return dispatcherKeys.every((key) => isDefault(Reflect.get(globalThis, key)));
}

function isDefault(dispatcher: object | undefined): boolean {
  // The wrapper only adapts the dispatcher of the newer key.
  if (!dispatcher || dispatcher.constructor.name === "Dispatcher1Wrapper") return true;
  if (dispatcher.constructor.name !== "Agent") return false;
  const key = Object.getOwnPropertySymbols(dispatcher).find((one) => one.description === "options");
  if (!key) return false;
  const { connect, tls, socketPath, localAddress } = Object(Reflect.get(dispatcher, key));
  return !(connect ?? tls ?? socketPath ?? localAddress);
}
