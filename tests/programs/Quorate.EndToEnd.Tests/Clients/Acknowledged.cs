using Grpc.Core;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Writes while members are killed.</summary>
internal static class Acknowledged
{
    /// <summary>Makes a write until it is acknowledged: for one that made twice is as made once.</summary>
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
                // The member was killed.
            }
        }
    }
}
