// Canvas helpers: sharp on any display, in the theme's colors, and drawn at most once per frame.

import { useEffect, useLayoutEffect, useRef, useState } from "react";

/** Resolves a CSS custom property to a color, which a canvas cannot do itself. */
export function themeColour(name: string): string {
  const probe = document.createElement("span");
  probe.style.color = `var(--${name})`;
  document.body.append(probe);
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

/** Tracks an element's width. */
export function useWidth() {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const element = ref.current;
    if (!element) return undefined;
    // The observer reports too late for the first paint, which would be laid out for a width of 0.
    setWidth(element.clientWidth);
    const observer = new ResizeObserver(([entry]) =>
      setWidth(Math.floor(entry?.contentRect.width ?? 0)),
    );
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return { ref, width };
}

export interface Canvas {
  readonly context: CanvasRenderingContext2D;
  readonly width: number;
  readonly height: number;
}

/** Redraws the canvas when `draw`, the size or the theme changes. */
export function useCanvas(width: number, height: number, draw: (canvas: Canvas) => void) {
  const ref = useRef<HTMLCanvasElement>(null);
  useEffect(() => {
    const element = ref.current;
    const context = element?.getContext("2d");
    if (!element || !context || width <= 0 || height <= 0) return undefined;
    let frame = 0;
    const paint = () => {
      const ratio = devicePixelRatio || 1;
      element.width = Math.round(width * ratio);
      element.height = Math.round(height * ratio);
      context.setTransform(ratio, 0, 0, ratio, 0, 0);
      context.clearRect(0, 0, width, height);
      draw({ context, width, height });
    };
    const again = () => {
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(paint);
    };
    again();
    const dark = matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", again);
    addEventListener("skein-theme", again);
    return () => {
      cancelAnimationFrame(frame);
      dark.removeEventListener("change", again);
      removeEventListener("skein-theme", again);
    };
  }, [width, height, draw]);
  return ref;
}
