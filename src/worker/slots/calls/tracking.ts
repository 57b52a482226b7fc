// Tells the steps about the promises of Skein's own calls, after which a workflow may continue (Q10).

/** Settles as the call does. Call it before any `await`, while the function has not yet yielded. */
export type Track = <T>(call: Promise<T>) => Promise<T>;

export function trackStream<Items extends AsyncGenerator>(items: Items, track: Track): Items {
  const [next, close] = [items.next.bind(items), items.return.bind(items)];
  return Object.assign(items, {
    next: () => track(next()),
    return: (value: unknown) => track(close(value)),
  });
}
