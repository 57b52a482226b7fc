// A generator that delegates to an iterator, which it opens on first use.

/**
 * Like `yield* await open()`, except that `return` and `throw` reach the source during a pending `next`. A plain
 * generator would queue them behind it, so an idle source could not be closed.
 */
export function delegating<Item>(
  open: () => Promise<AsyncIterable<Item>>,
): AsyncGenerator<Item, void, undefined> {
  let source: AsyncIterator<Item> | undefined;
  let isClosed = false;
  async function* read(): AsyncGenerator<Item, void, undefined> {
    const opened = await open();
    if (isClosed) return;
    source = opened[Symbol.asyncIterator]();
    for (let next = await source.next(); !next.done; next = await source.next()) yield next.value;
  }
  const items = read();
  const close = items.return.bind(items);
  return Object.assign(items, {
    async return(value: void | PromiseLike<void>) {
      isClosed = true;
      const [result] = await Promise.all([close(value), source?.return?.()]);
      return result;
    },
    async throw(error: unknown) {
      await items.return();
      throw error;
    },
  });
}
