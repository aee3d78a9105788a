/** Annotations that named the AppArmor profile of a container before there was a field: this and the container's name. */
export const APP_ARMOR_ANNOTATION = 'container.apparmor.security.beta.kubernetes.io/';

/** Where apps/v1 shows how often the template has changed. */
export const TEMPLATE_GENERATION = 'deprecated.daemonset.template.generation';
