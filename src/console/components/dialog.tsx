import { type Signal, signal } from '@preact/signals';
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { Form, type FormProps } from './form.tsx';

/** The open dialog. It outlives the table row that opened it. */
export const dialog: Signal<VNode | undefined> = signal();

export const DialogHost = (): VNode | null => dialog.value ?? null;

/** A modal form. It closes once `onSubmit` has succeeded. */
export function Dialog({ title, onSubmit, ...form }: FormProps & { title: string }): VNode {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => element.current?.showModal(), []);
  const close = (): void => element.current?.close();
  const closed = (): void => {
    dialog.value = undefined;
  };
  return (
    <dialog ref={element} aria-labelledby="dialog-title" onClose={closed}>
      <h2 id="dialog-title">{title}</h2>
      <Form {...form} onSubmit={() => onSubmit().then(close)} onCancel={close} />
    </dialog>
  );
}
