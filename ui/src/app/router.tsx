import { useSyncExternalStore, type AnchorHTMLAttributes, type MouseEvent } from "react";

// The page's address is its state: every view can be linked to, and Back works.

const changed = new EventTarget();

function subscribe(listener: () => void) {
  changed.addEventListener("change", listener);
  window.addEventListener("popstate", listener);
  return () => {
    changed.removeEventListener("change", listener);
    window.removeEventListener("popstate", listener);
  };
}

/** Where the page is: its path and the parameters after the question mark. */
export function useLocation(): { path: string; query: URLSearchParams } {
  const at = useSyncExternalStore(subscribe, () => window.location.pathname + window.location.search);
  const url = new URL(at, window.location.origin);
  return { path: url.pathname, query: url.searchParams };
}

export function navigate(to: string, how: { replace?: boolean } = {}) {
  if (how.replace) window.history.replaceState(null, "", to);
  else {
    window.history.pushState(null, "", to);
    window.scrollTo(0, 0);
  }
  changed.dispatchEvent(new Event("change"));
}

/** Changes parameters of the present address. Empty values are removed. */
export function setQuery(values: Record<string, string>) {
  const url = new URL(window.location.href);
  for (const [name, value] of Object.entries(values)) {
    if (value) url.searchParams.set(name, value);
    else url.searchParams.delete(name);
  }
  navigate(url.pathname + url.search, { replace: true });
}

/** A link to another screen. With a modifier key it opens a tab, as any link does. */
export function Link({ onClick, ...rest }: AnchorHTMLAttributes<HTMLAnchorElement> & { href: string }) {
  function follow(e: MouseEvent<HTMLAnchorElement>) {
    onClick?.(e);
    if (e.defaultPrevented || e.button !== 0 || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
    e.preventDefault();
    navigate(rest.href);
  }
  return <a {...rest} onClick={follow} />;
}

/** Matches a path with a pattern such as /jobs/:id. */
export function match(pattern: string, path: string): Record<string, string> | undefined {
  const want = pattern.split("/");
  const have = path.replace(/(.)\/$/, "$1").split("/");
  if (want.length !== have.length) return undefined;
  const found: Record<string, string> = {};
  for (const [i, part] of want.entries()) {
    const value = have[i] ?? "";
    if (part.startsWith(":")) found[part.slice(1)] = decodeURIComponent(value);
    else if (part !== value) return undefined;
  }
  return found;
}
