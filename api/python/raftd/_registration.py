"""A key that lives as long as its process."""

from contextlib import suppress

from ._errors import RaftdError
from ._lease import RENEW_AFTER, Lease
from ._runtime import run_blocking


class RegistrationLease(Lease):
    async def register(self) -> None:
        await self._start(self._create_key(self._transport.scope, overwrite=True))

    async def _keep_renewing(self) -> None:
        while not self.renewals.cancelled:
            await self._transport.runtime.wait(self._ttl * RENEW_AFTER, self.renewals)
            with suppress(RaftdError):  # Even a rejection may pass, as after a restore or with a full disk.
                if not await self._renew(self._ttl, self.renewals):
                    await self._create_key(self.renewals, queue=None)


class Registration:
    """The result of `Client.register`: a key that a background thread renews."""

    def __init__(self, lease: RegistrationLease) -> None:
        self._lease = lease

    def close(self) -> None:
        """Stops the renewals, and deletes the key unless it has another value by now."""
        run_blocking(self._lease.close())

    def __enter__(self) -> "Registration":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class AsyncRegistration:
    """The result of `AsyncClient.register`: a key that a background task renews."""

    def __init__(self, lease: RegistrationLease) -> None:
        self._lease = lease

    async def close(self) -> None:
        """Stops the renewals, and deletes the key unless it has another value by now."""
        await self._lease.close()

    async def __aenter__(self) -> "AsyncRegistration":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
