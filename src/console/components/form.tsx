import type { ComponentChildren, VNode } from 'preact';
import { useId, useState } from 'preact/hooks';
import { Command } from './command.tsx';

interface FieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
  hint?: string;
  type?: 'text' | 'password';
  required?: boolean;
  placeholder?: string;
  /** Makes it a menu: labels by value. */
  options?: [value: string, label: string][];
}

export function Field({ label, value, onChange, hint, type, required, placeholder, options }: FieldProps): VNode {
  const id = useId();
  const common = { id, value, 'aria-describedby': hint && `${id}-hint` };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options ? (
        <select {...common} onChange={(event) => onChange(event.currentTarget.value)}>
          {options.map(([option, text]) => (
            <option key={option} value={option}>
              {text}
            </option>
          ))}
        </select>
      ) : (
        <input
          {...common}
          type={type as 'text'}
          required={required}
          placeholder={placeholder}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function Check(props: { label: string; checked: boolean; onChange: (checked: boolean) => void }): VNode {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={props.checked}
        onChange={(event) => props.onChange(event.currentTarget.checked)}
      />
      {props.label}
    </label>
  );
}

export interface FormProps {
  /** The label of the submit button. */
  action: string;
  /** What it throws is shown, and the input is kept. */
  onSubmit: () => Promise<void>;
  onCancel?: () => void;
  /** The equivalent command. */
  command?: string;
  danger?: boolean;
  disabled?: boolean;
  children: ComponentChildren;
}

export function Form({ action, onSubmit, onCancel, command, danger, disabled, children }: FormProps): VNode {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState('');
  const submit = (event: Event): void => {
    event.preventDefault();
    if (busy) return;
    setBusy(true);
    setError('');
    void onSubmit()
      .catch((thrown: Error) => setError(thrown.message))
      .then(() => setBusy(false));
  };
  return (
    <form onSubmit={submit} onInput={() => setError('')}>
      {children}
      {command && (
        <div class="field">
          <span>Equivalent command</span>
          <Command text={command} />
        </div>
      )}
      {error && (
        <p class="banner bad" role="alert">
          {error}
        </p>
      )}
      <div class="buttons">
        {onCancel && (
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        )}
        <button type="submit" class={danger ? 'danger' : 'primary'} disabled={disabled} aria-busy={busy}>
          {busy && <span class="spinner" />}
          {action}
        </button>
      </div>
    </form>
  );
}
