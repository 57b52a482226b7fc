// Batches the calls that are made before the next turn of the event loop into one call. Code that handles a single item
// can then run for hundreds of items concurrently, and pay for one round trip per step.

/** `load` gets at most `keysMax` keys, and returns one value for each in their order. If it rejects, so do those calls. */
export function gathered<Key, Value>(
  load: (keys: readonly Key[]) => Promise<readonly Value[]>,
  keysMax: number,
): (key: Key) => Promise<Value> {
  let open: { readonly keys: Key[]; readonly values: Promise<readonly Value[]> } | undefined;
  const begin = () => {
    const keys: Key[] = [];
    // Unlike a microtask, this lets every chain of promises run until it must wait.
    const values = new Promise((resolve) => process.nextTick(resolve)).then(() => {
      if (open?.keys === keys) open = undefined;
      return load(keys);
    });
    return { keys, values };
  };
  return (key) => {
    const { keys, values } = (open ??= begin());
    const index = keys.push(key) - 1;
    if (keys.length === keysMax) open = undefined;
    // `load` has returned a value for each key.
    return values.then((all) => all[index] as Value);
  };
}
