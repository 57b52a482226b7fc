// Finds a record by its kind and its name. A replay looks up one name many times in a row, and a name has few kinds of
// records, so only the first of those lookups accesses the hash table.

interface Link<Item> {
  readonly kind: string;
  item: Item | undefined;
  next: Link<Item> | undefined;
}

export class RecordIndex<Item extends { readonly name: string }> {
  readonly #byName = new Map<string, Link<Item>>();
  /** The name that was looked up last, and the head of its list of records. */
  #name: string | undefined;
  #first: Link<Item> | undefined;

  get(kind: string, name: string): Item | undefined {
    return this.#find(kind, name)?.item;
  }

  set(kind: string, item: Item): void {
    const known = this.#find(kind, item.name);
    if (known) known.item = item;
    else if (this.#first) this.#first.next = { kind, item, next: this.#first.next };
    else this.#byName.set(item.name, (this.#first = { kind, item, next: undefined }));
  }

  delete(kind: string, name: string): void {
    const known = this.#find(kind, name);
    if (known) known.item = undefined;
  }

  #find(kind: string, name: string): Link<Item> | undefined {
    if (name !== this.#name) this.#first = this.#byName.get(name);
    this.#name = name;
    let link = this.#first;
    while (link && link.kind !== kind) link = link.next;
    return link;
  }
}
