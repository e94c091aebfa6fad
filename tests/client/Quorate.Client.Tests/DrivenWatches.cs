using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Tests;

/// <summary>A fake Watch service that hands each stream to the test.</summary>
internal sealed class DrivenWatches : Watch.WatchBase
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly Channel<Stream> _streams = Channel.CreateUnbounded<Stream>();

    public Task<Stream> NextAsync() => _streams.Reader.ReadAsync().AsTask().WaitAsync(s_limit);

    public override async Task Watch(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
        ServerCallContext context)
    {
        var stream = new Stream(requests, responses);
        _streams.Writer.TryWrite(stream);
        await stream.End.Task.WaitAsync(context.CancellationToken);
    }

    public sealed class Stream(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses)
    {
        public TaskCompletionSource End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public async Task<WatchRequest> ReceiveAsync()
        {
            Assert.True(await requests.MoveNext().WaitAsync(s_limit));
            return requests.Current;
        }

        /// <summary>Returns the next request to create or cancel a watch. Refuses empty ranges, as members do.</summary>
        public async Task<WatchRequest> DropChecksAsync()
        {
            while (true)
            {
                WatchRequest request = await ReceiveAsync();
                if (request.CreateRequest is { } create && create.Key == create.RangeEnd)
                {
                    await RefuseAsync("mvcc: watcher range is empty");
                }
                else if (request.ProgressRequest is null)
                {
                    return request;
                }
            }
        }

        /// <summary>Confirms the next request, which must create a watch.</summary>
        public async Task<WatchCreateRequest> AcceptAsync(long revision)
        {
            WatchCreateRequest request = (await ReceiveAsync()).CreateRequest;
            await ConfirmAsync(request.WatchId, revision);
            return request;
        }

        public Task ConfirmAsync(long id, long revision) => SendAsync(new() { Created = true, WatchId = id }, revision);

        public Task RefuseAsync(string reason) =>
            SendAsync(new() { Created = true, Canceled = true, WatchId = -1, CancelReason = reason }, 1);

        public Task PutAsync(long id, string key, long revision) => SendAsync(new()
        {
            WatchId = id,
            Events = { new Event { Kv = new KeyValue { Key = ByteString.CopyFromUtf8(key), ModRevision = revision } } },
        }, revision);

        public async Task SendAsync(WatchResponse response, long revision, ulong cluster = 0)
        {
            response.Header = new ResponseHeader { Revision = revision, ClusterId = cluster };
            try
            {
                await responses.WriteAsync(response);
            }
            catch (Exception error) when (error is ObjectDisposedException or OperationCanceledException)
            {
                // The client may react to the message, and close the stream, before the write has returned.
            }
        }
    }
}
