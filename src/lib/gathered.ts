// Turns the calls that are made before the next turn of the event loop into one. Code that handles a single item can then
// run for a thousand concurrently, and pay for one round trip per step.

/** `load` returns one value for each key, in their order. If it rejects, so do all calls. */
export function gathered<Key, Value>(
  load: (keys: readonly Key[]) => Promise<readonly Value[]>,
): (key: Key) => Promise<Value> {
  let open: { readonly keys: Key[]; readonly values: Promise<readonly Value[]> } | undefined;
  const begin = () => {
    const keys: Key[] = [];
    // Unlike a microtask, this lets every chain of promises run until it must wait.
    const values = new Promise((resolve) => process.nextTick(resolve)).then(() => {
      open = undefined;
      return load(keys);
    });
    return { keys, values };
  };
  return (key) => {
    const { keys, values } = (open ??= begin());
    const place = keys.push(key) - 1;
    // `load` has returned a value for each key.
    return values.then((all) => all[place] as Value);
  };
}
