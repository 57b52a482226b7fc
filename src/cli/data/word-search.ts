// Finds ASCII words in a stream of bytes, also where a word spans two chunks.

export class WordSearch {
  readonly #words: readonly string[];
  readonly #found = new Set<string>();
  readonly #overlap: number;
  #tail = Buffer.alloc(0);

  constructor(words: readonly string[]) {
    this.#words = words;
    this.#overlap = Math.max(0, ...words.map(({ length }) => length));
  }

  get found(): string[] {
    return this.#words.filter((word) => this.#found.has(word));
  }

  push(chunk: Uint8Array): void {
    if (this.#found.size === this.#words.length) return;
    const bytes = Buffer.concat([this.#tail, chunk]);
    for (const word of this.#words) if (bytes.includes(word)) this.#found.add(word);
    this.#tail = bytes.subarray(-this.#overlap);
  }
}
