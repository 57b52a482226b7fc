// The shallow-water equations on a rotating plane whose edges wrap around: the simplest model of the highs and
// lows of a weather map. It knows nothing about Skein.
//
// The grid is staggered. A cell has its height in the middle, the east wind `u` on its west side, and the north
// wind `v` on its south side. Only +, -, * and / are used, so every machine computes the same bits.

const gravity = 9.81;
const coriolis = 1e-4;
const depthMetres = 1_000;
const worldMetres = 5_000_000;
/** The highs and lows at the start: where they are, and by how many metres they differ from the rest. */
const systems = [
  { x: 0.3, y: 0.42, metres: -70 },
  { x: 0.47, y: 0.55, metres: -60 },
  { x: 0.62, y: 0.3, metres: 50 },
  { x: 0.78, y: 0.72, metres: 45 },
];

/** Some rows of the world. Each field has one more row at both ends, for the borders of the neighbours. */
export interface Band {
  h: Float64Array;
  u: Float64Array;
  v: Float64Array;
}

export class ShallowWater {
  readonly size: number;
  readonly rows: number;
  band: Band;
  #spare: Band;
  readonly #dx: number;
  readonly #dt: number;

  /** Makes `rows` rows from `firstRow` on, of a world with `size` × `size` cells. */
  constructor(size: number, firstRow: number, rows: number) {
    this.size = size;
    this.rows = rows;
    this.#dx = worldMetres / size;
    this.#dt = stepSeconds(size);
    const field = () => new Float64Array((rows + 2) * size);
    this.band = { h: field(), u: field(), v: field() };
    this.#spare = { h: field(), u: field(), v: field() };
    // The wind starts in balance with the heights, so it blows around them.
    const wind = gravity / coriolis / this.#dx;
    const at = (x: number, y: number) => startHeight(x / size, y / size);
    for (let i = size; i < (rows + 1) * size; i++) {
      const [x, y] = [i % size, firstRow + Math.floor(i / size) - 1];
      this.band.h[i] = depthMetres + at(x, y);
      this.band.u[i] = -wind * (at(x - 0.5, y + 0.5) - at(x - 0.5, y - 0.5));
      this.band.v[i] = wind * (at(x + 0.5, y - 0.5) - at(x - 0.5, y - 0.5));
    }
  }

  /** The wind carries air from cell to cell. This needs the borders of all three fields. */
  moveAir(): void {
    const { size, rows } = this;
    const { h, u, v } = this.band;
    const next = this.#spare.h;
    const ratio = this.#dt / this.#dx;
    for (let row = size; row <= rows * size; row += size) {
      for (let x = 0; x < size; x++) {
        const i = row + x;
        const west = x === 0 ? i + size - 1 : i - 1;
        const east = x === size - 1 ? row : i + 1;
        const here = h[i] ?? 0;
        const across = flow(u[east] ?? 0, here, h[east] ?? 0) - flow(u[i] ?? 0, h[west] ?? 0, here);
        const north = flow(v[i + size] ?? 0, here, h[i + size] ?? 0);
        next[i] = here - ratio * (across + north - flow(v[i] ?? 0, h[i - size] ?? 0, here));
      }
    }
    [this.band.h, this.#spare.h] = [next, h];
  }

  /** Slopes, rotation, its own motion and friction change the wind. This needs the borders of the new heights. */
  turnWind(): void {
    const { size, rows } = this;
    const { h, u, v } = this.band;
    const { u: nextU, v: nextV } = this.#spare;
    const ratio = this.#dt / this.#dx;
    const turn = this.#dt * coriolis;
    for (let row = size; row <= rows * size; row += size) {
      for (let x = 0; x < size; x++) {
        const i = row + x;
        const west = x === 0 ? i + size - 1 : i - 1;
        const east = x === size - 1 ? row : i + 1;
        const ownU = u[i] ?? 0;
        const ownV = v[i] ?? 0;
        const ownH = h[i] ?? 0;
        const vAtU = (ownV + (v[west] ?? 0) + (v[i + size] ?? 0) + (v[west + size] ?? 0)) / 4;
        const uAtV = (ownU + (u[east] ?? 0) + (u[i - size] ?? 0) + (u[east - size] ?? 0)) / 4;
        const pushU =
          gravity * ((h[west] ?? 0) - ownH) + mixing(u, i, west, east, size, ownU, vAtU);
        const pushV =
          gravity * ((h[i - size] ?? 0) - ownH) + mixing(v, i, west, east, size, uAtV, ownV);
        nextU[i] = ownU + ratio * pushU + turn * vAtU;
        nextV[i] = ownV + ratio * pushV - turn * uAtV;
      }
    }
    [this.band.u, this.band.v, this.#spare.u, this.#spare.v] = [nextU, nextV, u, v];
  }
}

/** A wave, at about 100 m/s, may cross only half a cell in one step. */
export function stepSeconds(size: number): number {
  return worldMetres / size / 200;
}

/** The air that crosses a side comes from the cell that the wind blows from. */
function flow(wind: number, before: number, after: number): number {
  return wind * (wind > 0 ? before : after);
}

/** What the wind `u`, `v` brings to a cell of a field, and what friction takes. */
function mixing(
  field: Float64Array,
  i: number,
  west: number,
  east: number,
  size: number,
  u: number,
  v: number,
): number {
  const w = field[west] ?? 0;
  const e = field[east] ?? 0;
  const s = field[i - size] ?? 0;
  const n = field[i + size] ?? 0;
  return 2 * (w + e + s + n - 4 * (field[i] ?? 0)) - (u * (e - w) + v * (n - s)) / 2;
}

function startHeight(x: number, y: number): number {
  let metres = 0;
  for (const system of systems) {
    const [east, north] = [wrapped(x - system.x), wrapped(y - system.y)];
    const near = Math.max(0, 1 - (east * east + north * north) / 0.04);
    metres += system.metres * near * near * near;
  }
  return metres;
}

function wrapped(distance: number): number {
  return distance - Math.round(distance);
}
