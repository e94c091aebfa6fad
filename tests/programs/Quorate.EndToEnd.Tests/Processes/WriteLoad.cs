using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Writers that put new keys through all members in turn, and record the acknowledged puts. A failed put may still have taken
/// effect, so the key of a failed put is never reused.
/// </summary>
public sealed class WriteLoad : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Task[] _writers;
    private ClusterMember[] _members;
    private long _longestPause;
    private long _measuredSince;

    /// <param name="floods">
    /// Whether puts are always in flight, as a kill needs. Otherwise the writers pause, except at full size, and leave the
    /// processors to other tests.
    /// </param>
    public WriteLoad(ClusterMember[] members, int writers = 4, string prefix = "w", bool floods = false)
    {
        int pause = floods ? 0 : TestSize.Of(usual: 20, full: 0);
        _members = members;
        Prefix = prefix;
        _writers = [.. Enumerable.Range(0, writers).Select(number => Task.Run(() => WriteAsync(number, pause)))];
    }

    public string Prefix { get; }

    /// <summary>The members that receive the puts. The list may change while the writers run.</summary>
    public ClusterMember[] Members
    {
        get => Volatile.Read(ref _members);
        set => Volatile.Write(ref _members, value);
    }

    /// <summary>Key and value of each acknowledged put.</summary>
    public ConcurrentDictionary<string, string> Acknowledged { get; } = new();

    /// <summary>
    /// The longest time in milliseconds that any one writer had to wait for its next acknowledgement, including failed attempts.
    /// </summary>
    public long LongestPause => Interlocked.Read(ref _longestPause);

    /// <summary>Resets the measurement of the longest time that a writer had to wait for an acknowledgement.</summary>
    public void StartMeasuringPauses()
    {
        Interlocked.Exchange(ref _measuredSince, Environment.TickCount64);
        Interlocked.Exchange(ref _longestPause, 0);
    }

    /// <summary>Waits until the given number of further puts have been acknowledged.</summary>
    public async Task MoreAsync(int count)
    {
        int target = Acknowledged.Count + count;
        await Eventually.HoldsAsync(() => Task.FromResult(Acknowledged.Count >= target),
            () => $"{Acknowledged.Count} of {target} writes acknowledged");
    }

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
    }

    /// <summary>Asserts that a linearizable read through the member returns every acknowledged key with its value.</summary>
    public async Task AssertAllThereAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        var found = new Dictionary<string, string>();
        await Eventually.HoldsAsync(async () =>
            {
                try
                {
                    RangeResponse response = await connection.Kv.RangeAsync(new RangeRequest
                    {
                        Key = ByteString.CopyFromUtf8(Prefix),
                        RangeEnd = ByteString.CopyFromUtf8(Prefix[..^1] + (char)(Prefix[^1] + 1)),
                    }, deadline: Connection.Within(10));
                    found = response.Kvs.ToDictionary(pair => pair.Key.ToStringUtf8(), pair => pair.Value.ToStringUtf8());
                    return true;
                }
                catch (RpcException)
                {
                    return false;
                }
            },
            () => $"no reads through {member.Name}: {member.Program?.Output}");
        string[] lost = [.. Acknowledged.Where(pair => found.GetValueOrDefault(pair.Key) != pair.Value).Select(pair => pair.Key)
            .Order()];
        Assert.True(lost.Length == 0,
            $"{member.Name} lost {lost.Length} of {Acknowledged.Count}: {string.Join(' ', lost.Take(10))}");
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    private async Task WriteAsync(int writer, int pause)
    {
        using var connections = new Connections();
        long last = Environment.TickCount64;
        for (int number = 0; !_stop.IsCancellationRequested; number++)
        {
            string key = $"{Prefix}{writer}/{number:D7}", value = $"value of {writer}/{number}";
            ClusterMember[] members = Members;
            try
            {
                await connections.To(members[(writer + number) % members.Length]).Kv.PutAsync(
                    new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) },
                    deadline: Connection.Within(2));
                Acknowledged[key] = value;
                long now = Environment.TickCount64;
                RecordPause(now - Math.Max(last, Interlocked.Read(ref _measuredSince)));
                await Task.Delay(pause);
                last = Environment.TickCount64;
            }
            catch (RpcException)
            {
                // A member that is down fails a call at once, so without a pause this loop would take a whole processor.
                await Task.Delay(5);
            }
        }
    }

    private void RecordPause(long pause)
    {
        long longest = Interlocked.Read(ref _longestPause);
        while (pause > longest)
        {
            long found = Interlocked.CompareExchange(ref _longestPause, pause, longest);
            if (found == longest)
            {
                return;
            }

            longest = found;
        }
    }
}
