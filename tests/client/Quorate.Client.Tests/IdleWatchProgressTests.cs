using Grpc.Core;
using Quorate.Client.Watching;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Where a watch with a stream of its own resumes, as those of etcdctl and the proxy have.</summary>
public sealed class IdleWatchProgressTests
{
    private const long Created = 5;

    /// <param name="answers">The revision of the report for each progress request. After a "+", an event follows.</param>
    [Theory]
    [InlineData("10 20 30", 21)]
    [InlineData("10", Created + 1)]
    [InlineData("10 20+7 30", 8)]
    public async Task An_idle_watch_resumes_after_a_report_that_no_event_has_contradicted(string answers, long expected)
    {
        var member = new Member(answers.Split(' '));
        await using FakeServer server = await FakeServer.StartAsync(member);
        await using EtcdClient client = Patient.Client(server.Endpoint);
        using var reader = new WatchReader(client, new WatchCreateRequest(), TestContext.Current.CancellationToken,
            new OwnWatchChannel(TimeProvider.System, interval: TimeSpan.FromMilliseconds(5)));

        for (WatchResponse response; !(response = await reader.ReadAsync()).Canceled;)
        {
            Assert.Equal((0, 1), (response.WatchId, response.Events.Count));
        }

        Assert.Equal(expected, member.ResumedAt);
    }

    /// <summary>Ends the first stream after its answers, and cancels the watch on the second.</summary>
    private sealed class Member(string[] answers) : Watch.WatchBase
    {
        public long ResumedAt { get; private set; }

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            long id = requestStream.Current.CreateRequest.WatchId;
            ResumedAt = requestStream.Current.CreateRequest.StartRevision;
            await responseStream.WriteAsync(new() { Header = At(Created), WatchId = id, Created = true });
            if (ResumedAt > 0)
            {
                await responseStream.WriteAsync(new() { Header = At(Created), WatchId = id, Canceled = true });
                return;
            }

            foreach (long[] revisions in answers.Select(each => Array.ConvertAll(each.Split('+'), long.Parse)))
            {
                await requestStream.MoveNext();
                await responseStream.WriteAsync(new() { Header = At(revisions[0]), WatchId = -1 });
                foreach (long late in revisions[1..])
                {
                    var change = new Protocol.KeyValues.Event { Kv = new() { ModRevision = late } };
                    await responseStream.WriteAsync(new() { Header = At(revisions[0]), WatchId = id, Events = { change } });
                }
            }
        }

        private static ResponseHeader At(long revision) => new() { Revision = revision };
    }
}
