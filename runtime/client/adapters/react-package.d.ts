/** Types for the parts of React that the client and its tests use. Applications supply React themselves. */
declare module "react" {
  export type ReactNode = string | number | boolean | object | null | undefined;
  export interface ReactElement {
    readonly type: unknown;
  }
  export interface Context<T> {
    readonly Provider: (props: { readonly value: T; readonly children?: ReactNode }) => ReactNode;
  }
  export const createContext: <T>(value: T) => Context<T>;
  export const useContext: <T>(context: Context<T>) => T;
  export const useMemo: <T>(make: () => T, changing: readonly unknown[]) => T;
  export const useEffect: (effect: () => void, changing: readonly unknown[]) => void;
  export const useRef: <T>(first: T) => { current: T };
  export const useSyncExternalStore: <T>(
    subscribe: (changed: () => void) => () => void,
    now: () => T,
    onServer: () => T,
  ) => T;
  export const createElement: <Props extends object>(
    component: string | ((props: Props) => ReactNode),
    props: Props,
    ...children: ReactNode[]
  ) => ReactElement;
  export const StrictMode: (props: object) => ReactNode;
  export const act: (work: () => Promise<void>) => Promise<void>;
}

declare module "react-dom/client" {
  export interface Root {
    render(what: object): void;
    unmount(): void;
  }
  export const createRoot: (element: object) => Root;
}

declare module "react-dom/server" {
  export const renderToString: (what: object) => string;
}
