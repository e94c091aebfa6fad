using System.Collections.Concurrent;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Backup.Capture;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class InterruptedWatchTests
{
    private const int RefusedStream = 0x7;

    [Theory]
    [InlineData("ends")]
    [InlineData("stops")]
    [InlineData("refuses")]
    public async Task An_interactive_watch_resumes_after_its_last_change_and_only_the_end_of_input_ends_etcdctl(string failure)
    {
        var keyboard = new Pipe();
        var member = new FailingWatches(failure, awaitsProgress: true) { Left = () => keyboard.Writer.Complete() };
        await using FakeServer server = await FakeServer.StartAsync(member);
        await keyboard.Writer.WriteAsync("watch k --rev=5\nprogress\n"u8.ToArray(), TestContext.Current.CancellationToken);

        (int code, string output, string error) =
            await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "watch", "-i"], keyboard.Reader.AsStream());

        Assert.Equal("PUT\nk\n5\nprogress notify: 5\nPUT\nk\n6\n", output);
        Assert.EndsWith("watch was canceled (enough)\nError: error reading watch request line: EOF\n", error);
        Assert.Equal(3, code);
    }

    /// <summary>Whoever answers at the address afterwards may have other changes with the same revisions.</summary>
    [Theory]
    [InlineData("ends")]
    [InlineData("stops")]
    public async Task The_watch_of_a_backup_fails_instead_of_resuming(string failure)
    {
        var member = new FailingWatches(failure, awaitsProgress: false);
        await using FakeServer server = await FakeServer.StartAsync(member);
        await using var source = new SourceMember(Patient.Options with { Endpoints = [server.Endpoint], CallTimeout = null });
        using WatchReader watch = await source.WatchAsync(5, TestContext.Current.CancellationToken);

        Assert.Equal(5, Assert.Single((await watch.ReadAsync()).Events).Kv.ModRevision);
        Assert.True((await Assert.ThrowsAsync<EtcdException>(watch.ReadAsync)).IsTransient);
        Assert.Equal([5], member.Starts);
    }

    /// <summary>Sends one change on each stream. The first stream then fails, and the last one cancels the watch.</summary>
    private sealed class FailingWatches(string failure, bool awaitsProgress) : Watch.WatchBase
    {
        public ConcurrentQueue<long> Starts { get; } = new();

        /// <summary>Called when the client closes the stream of the cancelled watch.</summary>
        public Action? Left { get; init; }

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            if (!await requestStream.MoveNext())
            {
                return;
            }

            WatchCreateRequest request = requestStream.Current.CreateRequest;
            long revision = request.StartRevision;
            Starts.Enqueue(revision);
            if (failure == "refuses" && Starts.Count == 2)
            {
                context.GetHttpContext().Features.GetRequiredFeature<IHttpResetFeature>().Reset(RefusedStream);
                return;
            }

            var header = new ResponseHeader { Revision = revision };
            var pair = new KeyValue { Key = request.Key, Value = ByteString.CopyFromUtf8($"{revision}"), ModRevision = revision };
            await responseStream.WriteAsync(new WatchResponse { Header = header, Created = true });
            await responseStream.WriteAsync(new WatchResponse { Header = header, Events = { new Event { Kv = pair } } });
            if (Starts.Count > 1)
            {
                await responseStream.WriteAsync(new WatchResponse { Header = header, Canceled = true, CancelReason = "enough" });
                await ((Task)requestStream.MoveNext()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Left?.Invoke();
                return;
            }

            if (awaitsProgress && await requestStream.MoveNext())
            {
                await responseStream.WriteAsync(new WatchResponse { Header = header, WatchId = -1 });
            }

            context.Status = failure == "stops" ? new Status(StatusCode.Unavailable, "stopping") : Status.DefaultSuccess;
        }
    }
}
