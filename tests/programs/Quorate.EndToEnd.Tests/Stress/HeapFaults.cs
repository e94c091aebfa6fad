using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Loads that may exhaust a small heap. The victim may refuse them or exit, but must not stay up half working.</summary>
internal static class HeapFaults
{
    /// <summary>Every key that a fault puts under this prefix is deleted again.</summary>
    public const string DeletedPrefix = "deleted/";

    /// <summary>The heap of a 64 MiB container.</summary>
    private const int SmallHeap = 48;

    /// <summary>The preface of HTTP/2 and an empty SETTINGS frame.</summary>
    public static byte[] Greeting { get; } = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0];

    /// <summary>Deletes many keys at once, while a slow client watches them through hundreds of nested prefixes.</summary>
    public static Task DeleteWatchedKeysAsync(Trial trial) => OnSmallHeapAsync(trial, FillAndDeleteAsync);

    /// <summary>Opens idle gRPC connections until the victim takes no more, and closes them again.</summary>
    public static Task SurgeAsync(Trial trial) => OnSmallHeapAsync(trial, LeakConnectionsAsync);

    /// <summary>An exit cures everything, so the load is repeated a few times, until the victim survives it.</summary>
    private static async Task OnSmallHeapAsync(Trial trial, Func<Trial, Task> load)
    {
        trial.Victim.MayFail = true;
        for (int attempt = 0; attempt < 3 && trial.Victim.Heap != SmallHeap; attempt++)
        {
            await trial.RenewVictimAsync(SmallHeap);
            await load(trial);
            await trial.Deployment.ServingAsync();
        }
    }

    private static async Task FillAndDeleteAsync(Trial trial)
    {
        string path = DeletedPrefix + new string('/', 220);
        await trial.Deployment.FillAsync(trial.Bystander, path, trial.Choose("keys", 10_000, 18_000, 36_000));
        using var slow = new Connection(trial.Victim.Host, trial.Victim.Host.ClientUrl);
        await trial.Deployment.RequireAsync("many watches", trial.Victim.Name, async deadline =>
        {
            await trial.Member.GetAsync("mark", deadline);

            // Disposing the connection ends the call.
            AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = slow.Watches.Watch(deadline: Connection.Within(180));
            for (int length = DeletedPrefix.Length; length < path.Length; length++)
            {
                string prefix = path[..length];
                var range = new WatchCreateRequest { Key = Endpoint.Bytes(prefix), RangeEnd = Endpoint.EndOf(prefix) };
                await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = range });
                Assert.True(await watch.ResponseStream.MoveNext(), "the stream has ended");
            }
        });
        await trial.Deployment.DeleteAsync(trial.Bystander, DeletedPrefix);

        // The slow client stays until the event of a later write shows that the deletion has been dispatched.
        await trial.Jobs.ServeAsync(trial.Member);
    }

    private static async Task LeakConnectionsAsync(Trial trial)
    {
        var url = new Uri(trial.VictimEndpoint!.PlainUrl);
        var open = new ConcurrentBag<Stream>();
        try
        {
            await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => LeakAsync(count: 150)));
            trial.Report($"{open.Count} connections");
            await trial.Jobs.ExerciseAsync(trial.Victim);
        }
        finally
        {
            Array.ForEach([.. open], stream => stream.Dispose());
        }

        async Task LeakAsync(int count)
        {
            while (count > 0 && await TryOpenAsync(awaitsAnswer: true))
            {
                count--;
            }

            // Further clients wait in the backlog, so the victim has to accept while its heap is full.
            count = Math.Min(count, 15);
            while (count > 0 && await TryOpenAsync(awaitsAnswer: false))
            {
                count--;
            }
        }

        async Task<bool> TryOpenAsync(bool awaitsAnswer)
        {
            try
            {
                using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(3));
                Stream stream = await NamespaceSockets.ConnectAsync(trial.Victim.Host.NetworkNamespace!,
                    new DnsEndPoint(url.Host, url.Port), limit.Token);
                open.Add(stream);
                await stream.WriteAsync(Greeting, limit.Token);
                return !awaitsAnswer || await stream.ReadAsync(new byte[1], limit.Token) > 0;
            }
            catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
            {
                // The victim refuses the connection, lets it wait, or has exited.
                return false;
            }
        }
    }
}
