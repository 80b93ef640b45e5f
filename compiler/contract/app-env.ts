/**
 * The env file for other programs on the machine. It is the only file in a host's folder that neither Docker Compose
 * nor a container reads.
 */
export const APP_ENV = 'app.env';
