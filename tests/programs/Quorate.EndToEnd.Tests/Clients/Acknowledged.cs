using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Helps tests retry writes that fail because a member was killed.</summary>
internal static class Acknowledged
{
    /// <summary>Retries a write until it is acknowledged. The write must be idempotent.</summary>
    public static async Task<T> UntilAsync<T>(Func<Task<T>> write)
    {
        while (true)
        {
            try
            {
                return await write();
            }
            catch (EtcdException error) when (error.Code is StatusCode.Unavailable or StatusCode.Internal
                or StatusCode.DeadlineExceeded or StatusCode.Cancelled)
            {
                // The member that received the write was killed, so retry the write.
            }
        }
    }
}
