using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace Quorate.ClientBench;

internal sealed class DotnetEtcdClient(string endpoint) : IClientUnderTest
{
    private readonly dotnet_etcd.EtcdClient _client = new(endpoint, configureChannelOptions: options =>
        options.Credentials = ChannelCredentials.Insecure);

    private Task<LeaseGrantResponse>? _lease;

    /// <summary>The time limit that Quorate.Client gives each call by default. It costs a timer and a header.</summary>
    private static DateTime Deadline => DateTime.UtcNow.AddSeconds(5);

    public Task PutAsync(string key, string value) => _client.PutAsync(key, value, deadline: Deadline);

    public Task GetAsync(string key) => _client.GetAsync(key, deadline: Deadline);

    public async Task LockAsync(string name)
    {
        LeaseGrantResponse lease = await (_lease ??= _client.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 }));
        V3Lockpb.LockResponse held = await _client.LockAsync(name, lease.ID, deadline: Deadline);
        await _client.UnlockAsync(held.Key.ToStringUtf8(), deadline: Deadline);
    }

    public async Task WatchAsync(string key, Action changed)
    {
        var started = new TaskCompletionSource();
        var request = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8(key) } };
        await _client.WatchAsync(request, (Action<WatchResponse>)(response =>
        {
            started.TrySetResult();
            foreach (Mvccpb.Event _ in response.Events)
            {
                changed();
            }
        }));
        await Task.WhenAny(started.Task, Task.Delay(TimeSpan.FromSeconds(1)));
    }

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return default;
    }
}
