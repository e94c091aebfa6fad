using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client.Watching;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Watches that share their progress requests, as those of the proxy do. Each test plays the member.</summary>
public sealed class ProgressGroupTests : IAsyncLifetime
{
    private const long Start = 10;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(4);

    private readonly CancellationTokenSource _ending = new(TimeSpan.FromMinutes(1));
    private readonly FakeTimeProvider _time = new();
    private readonly Member _member = new();
    private readonly List<WatchReader> _readers = [];
    private FakeServer _server = null!;
    private EtcdClient _client = null!;
    private ProgressGroup _group = null!;
    private MemberStream _asker = null!, _other = null!;

    /// <summary>Starts two watches, and lets the first one ask. The second is due half a second later.</summary>
    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(_member);
        _client = new EtcdClient(Patient.Options with { Endpoints = [_server.Endpoint], TimeProvider = _time });
        _group = new ProgressGroup(_time);
        _asker = await WatchAsync();
        _time.Advance(s_interval / 8);
        _other = await WatchAsync();
        _time.Advance(s_interval * 7 / 8);
        Assert.True(await NextWantsListAsync(_asker));
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        _readers.ForEach(reader => reader.Dispose());
        await _client.DisposeAsync();
        await _server.DisposeAsync();
        _ending.Dispose();
    }

    /// <summary>With a later <c>since</c>, the watch has had an event that its reader has not received.</summary>
    [Theory]
    [InlineData(Start, 101)]
    [InlineData(Start + 1, Start)]
    public async Task A_listed_watch_resumes_after_the_list_unless_it_lacks_an_earlier_event(long since, long expected)
    {
        await ListAsync(since);

        _other.IsEnding = true;
        await _readers[1].RequestProgressAsync();

        Assert.Equal(expected, (await ResumeAsync()).Request.StartRevision);
    }

    [Fact]
    public async Task A_listed_watch_asks_only_if_the_next_list_does_not_come()
    {
        await ListAsync(Start);

        _time.Advance(s_interval);
        Assert.True(await NextWantsListAsync(_asker));
        Assert.Equal(0, _other.Asked.Reader.Count);

        _time.Advance(s_interval * 3 / 4);
        Assert.True(await NextWantsListAsync(_other));
    }

    [Fact]
    public async Task A_watch_that_is_not_listed_asks_in_time_for_a_list_of_its_own()
    {
        _time.Advance(s_interval / 8);

        Assert.True(await NextWantsListAsync(_other));
    }

    [Fact]
    public async Task A_watch_that_cannot_use_the_list_of_another_asks_in_time_and_fetches_no_list()
    {
        await ListAsync(since: Start + 1);

        _time.Advance(s_interval / 8);

        Assert.False(await NextWantsListAsync(_other));
    }

    /// <summary>Each of several users needs a list of its own, however close together their watches are due.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Requests_for_a_list_are_spaced_unless_the_last_one_has_served_other_watches(bool isAlone)
    {
        await ListAsync(Start, listed: _asker, isAlone);

        Assert.False(_group.NoteDue(_other.Request.WatchId));
        Assert.Equal(!isAlone, _group.NoteDue(_asker.Request.WatchId));
    }

    private async Task<bool> NextWantsListAsync(MemberStream stream) =>
        QuietWatches.AreWanted(await stream.Asked.Reader.ReadAsync(_ending.Token), stream.Port);

    /// <summary>Starts a watch, and waits until its reader has the confirmation.</summary>
    private async Task<MemberStream> WatchAsync()
    {
        var channel = new OwnWatchChannel(_client.Options.TimeProvider, s_interval, _group);
        var reader = new WatchReader(_client, new() { StartRevision = Start }, _ending.Token, channel) { ReportsCreation = true };
        _readers.Add(reader);
        await reader.ReadAsync();
        return await _member.Streams.Reader.ReadAsync(_ending.Token);
    }

    /// <summary>Lists a watch as quiet up to revision 100. An event after the list shows that it was handled.</summary>
    /// <param name="listed">Null for the watch that has not asked.</param>
    private async Task ListAsync(long since, MemberStream? listed = null, bool isAlone = false)
    {
        var list = new WatchResponse { Header = new() { Revision = 100 }, WatchId = QuietWatches.ResponseId };
        long[] ids = isAlone ? [(listed ?? _other).Request.WatchId] : [1, (listed ?? _other).Request.WatchId];
        list.MergeFrom(new QuietWatchList { Ids = { ids }, Since = { ids.Select(_ => since) } }.ToByteArray());
        await _asker.Responses.WriteAsync(list);
        var change = new Protocol.KeyValues.Event { Kv = new() { ModRevision = 101 } };
        await _asker.Responses.WriteAsync(new() { Header = list.Header, Events = { change } });
        Assert.Single((await _readers[0].ReadAsync()).Events);
    }

    /// <summary>Lets the other watch notice the end of its stream and outlast its pause, and returns its next stream.</summary>
    private async Task<MemberStream> ResumeAsync()
    {
        _readers[1].ReportsCreation = true;
        Task reading = _readers[1].ReadAsync();
        await Eventually.HoldsAsync(() =>
        {
            _time.Advance(ProgressGroup.ListSpacing);
            return reading.IsCompleted;
        });
        await reading;
        return await _member.Streams.Reader.ReadAsync(_ending.Token);
    }

    private sealed record MemberStream(WatchCreateRequest Request, IServerStreamWriter<WatchResponse> Responses, int Port)
    {
        public Channel<WatchProgressRequest> Asked { get; } = Channel.CreateUnbounded<WatchProgressRequest>();

        /// <summary>Whether the member ends the stream at its next request.</summary>
        public bool IsEnding { get; set; }
    }

    private sealed class Member : Watch.WatchBase
    {
        public Channel<MemberStream> Streams { get; } = Channel.CreateUnbounded<MemberStream>();

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            var stream = new MemberStream(requestStream.Current.CreateRequest, responseStream,
                context.GetHttpContext().Connection.RemotePort);
            await responseStream.WriteAsync(
                new() { Header = new() { Revision = Start }, WatchId = stream.Request.WatchId, Created = true });
            Streams.Writer.TryWrite(stream);
            await foreach (WatchRequest request in requestStream.ReadAllAsync())
            {
                if (stream.IsEnding)
                {
                    return;
                }

                stream.Asked.Writer.TryWrite(request.ProgressRequest);
            }
        }
    }
}
