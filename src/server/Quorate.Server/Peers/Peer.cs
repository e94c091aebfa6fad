using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Peers;

/// <summary>
/// The connections to another member: two streams that it has opened, two that this member opens, and single POST requests for
/// messages without a stream (spec 04 §5.4). Thread-safe: <c>_lock</c> guards changes of the streams, which senders read without
/// it. The timestamps and the index of the URL change atomically.
/// </summary>
internal sealed class Peer : IAsyncDisposable
{
    private const int PipelineQueue = 64;
    private const int PipelineWorkers = 4;

    private static readonly TimeSpan s_shortestRedial = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan s_redialInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_probeInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_recordInterval = TimeSpan.FromSeconds(30);

    private readonly PeerTransport _transport;
    private readonly CancellationTokenSource _stopped = new();
    private readonly Channel<Message> _pipeline = Channel.CreateBounded<Message>(PipelineQueue);
    private readonly List<Task> _tasks = [];
    private readonly Lock _lock = new();
    private readonly PeerExitDetector _evidence = new();
    private readonly PeerCounters _counters;
    private readonly TlsRefusalBackoff _backoff;
    private IReadOnlyList<string> _urls;
    private int _url;
    private OutgoingStream? _appends;
    private OutgoingStream? _messages;
    private volatile bool _honoursProposalTerms;
    private long _activeSince;
    private long _lastContact;
    private long _lastDrop;
    private long _lastForeignCluster;
    private long _lastForeignId;
    private volatile string _lastFailure = "i/o timeout";

    /// <param name="isRemote">True for a server that is not a known member yet. It gets POST requests, but no streams.</param>
    public Peer(PeerTransport transport, ulong id, IReadOnlyList<string> urls, bool isRemote)
    {
        _transport = transport;
        _urls = urls;
        _backoff = new TlsRefusalBackoff(transport.Time);
        Id = id;
        IsRemote = isRemote;
        Gone = _stopped.Token;
        PreCopy = transport.Handler is Member member ? new PreCopy(transport, this, member.Backend) : null;
        _counters = new PeerCounters(transport.Metrics, transport.Identity.Id, id);
        for (int worker = 0; worker < PipelineWorkers; worker++)
        {
            Start(PostAllAsync);
        }

        if (!isRemote)
        {
            Start(() => DialAsync("msgapp", isAppendStream: true));
            Start(() => DialAsync("message", isAppendStream: false));
            Start(ProbeAsync);
        }
    }

    public ulong Id { get; }

    public bool IsRemote { get; }

    /// <summary>Copies a large database to this peer ahead of a snapshot; null if there is no local database.</summary>
    public PreCopy? PreCopy { get; }

    /// <summary>The bytes sent of the latest database that was posted together with its snapshot.</summary>
    public long PostedSnapshotBytes { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <inheritdoc cref="IPeerTransport.HonoursProposalTerms"/>
    public bool HonoursProposalTerms => _honoursProposalTerms;

    /// <summary>Cancelled when the peer was removed or this member stops.</summary>
    public CancellationToken Gone { get; }

    public IReadOnlyList<string> Urls
    {
        get => Volatile.Read(ref _urls);
        set => Volatile.Write(ref _urls, value);
    }

    /// <summary>
    /// The peer URL for the next request, in the HTTP client's form. <c>SetInactive</c> moves on to the next one.
    /// </summary>
    public string Url => ToHttp(UrlAt(Volatile.Read(ref _url)));

    /// <summary>When the peer connected; null if it is not connected. Its age is unaffected by clock changes.</summary>
    public DateTimeOffset? ActiveSince => Interlocked.Read(ref _activeSince) is not 0 and long stamp
        ? _transport.Time.GetUtcNow() - _transport.Time.GetElapsedTime(stamp) : null;

    public TimeSpan? SinceLastContact =>
        Volatile.Read(ref _lastContact) is not 0 and long stamp ? _transport.Time.GetElapsedTime(stamp) : null;

    /// <summary>Called for a message that has arrived by POST. The peer is alive, even if this member cannot call it.</summary>
    public void NoteContact() => Volatile.Write(ref _lastContact, _transport.Time.GetTimestamp() | 1);

    public void SetActive()
    {
        // Zero in _activeSince means "not connected", so set the lowest bit to keep the timestamp from being zero.
        long now = _transport.Time.GetTimestamp() | 1;
        Volatile.Write(ref _lastContact, now);
        if (Interlocked.CompareExchange(ref _activeSince, now, 0) == 0)
        {
            _counters.CountConnection();
            _transport.Log.Info("peer became active", ("peer-id", Id.ToString("x")));
        }
    }

    /// <summary>Marks the peer as disconnected after a failure, and makes the next request use its next URL.</summary>
    /// <param name="reason">The error, for the log.</param>
    public void SetInactive(string reason) => SetInactive(reason, Volatile.Read(ref _url));

    /// <param name="turn">
    /// The value of <c>_url</c> with which the request began. It advances only from that value, so that several requests that
    /// fail at the same URL do not skip the next one.
    /// </param>
    private void SetInactive(string reason, int turn)
    {
        _lastFailure = reason;
        Interlocked.CompareExchange(ref _url, turn + 1, turn);
        if (Interlocked.Exchange(ref _activeSince, 0) != 0)
        {
            _counters.CountDisconnection();
            _transport.Log.Warn("peer became inactive (message send to peer failed)", ("peer-id", Id.ToString("x")),
                ("error", reason));
        }
    }

    private string UrlAt(int turn) => Urls is { Count: > 0 } urls ? urls[(int)((uint)turn % (uint)urls.Count)] : "";

    private string ToHttp(string url) => url.Length > 0 ? _transport.Sockets.ToHttp(url) : "";

    /// <summary>
    /// Queues a message on its stream, or for a POST request if there is no stream. Returns false if it was dropped, because the
    /// queue is full or closed. It is not posted instead, because it could then overtake the messages in the queue.
    /// </summary>
    public bool TrySend(Message message)
    {
        OutgoingStream? messages = Volatile.Read(ref _messages), appends = Volatile.Read(ref _appends);
        OutgoingStream? stream = message.Type == MessageType.App ? appends ?? messages : messages;
        Message sent = TermBoundProposalCodec.ToWire(message);
        if (stream?.TrySend(sent) ?? _pipeline.Writer.TryWrite(sent))
        {
            return true;
        }

        _counters.SendFailures.Add();
        LogDropped(message);
        return false;
    }

    /// <summary>Logs that the peer expects another member at this member's URL. Start scripts read this (spec 06 §13).</summary>
    /// <param name="expected">The member id in the peer's request.</param>
    public void LogIdMismatch(string expected)
    {
        if (IsLineDue(ref _lastForeignId))
        {
            _transport.Log.Warn("ignored streaming request; ID mismatch", _transport.Log.Local,
                ("remote-peer-id-stream-handler", _transport.Log.LocalId), ("remote-peer-id-header", expected),
                ("remote-peer-id-from", Id.ToString("x")), ("cluster-id", _transport.Identity.ClusterId.ToString("x")));
        }
    }

    /// <summary>Allows one log line of a kind per second, because a fault of a peer may occur thousands of times.</summary>
    private bool IsLineDue(ref long lastLine)
    {
        long last = Interlocked.Read(ref lastLine), now = _transport.Time.GetTimestamp();
        return (last == 0 || _transport.Time.GetElapsedTime(last, now) >= TimeSpan.FromSeconds(1))
            && Interlocked.CompareExchange(ref lastLine, now, last) == last;
    }

    private void LogDropped(Message message)
    {
        if (IsLineDue(ref _lastDrop))
        {
            _transport.Log.Warn("dropped internal Raft message since sending buffer is full (overloaded network)",
                ("message-type", $"Msg{message.Type}"),
                _transport.Log.Local, ("from", message.From.ToString("x")), ("remote-peer-id", Id.ToString("x")),
                ("remote-peer-active", ActiveSince is not null));
        }
    }

    /// <summary>Creates the writer for a stream that the peer has opened, and closes the last one of its kind.</summary>
    public OutgoingStream Attach(bool isAppendStream)
    {
        var stream = new OutgoingStream(isAppendStream, _counters.SentBytes);
        SetActive();
        _backoff.Reset();
        LogStream("writer", isAppendStream);
        lock (_lock)
        {
            ref OutgoingStream? place = ref isAppendStream ? ref _appends : ref _messages;
            place?.Dispose();
            Volatile.Write(ref place, stream);

            // The peer has reconnected, so its process may now be Go etcd or an older release. Only the response to a stream that
            // this member opens says whether it checks the terms of proposals. Unless such a stream is still open, assume that it
            // does not.
            _honoursProposalTerms &= _evidence.HasStream;
        }

        return stream;
    }

    public void Detach(OutgoingStream stream)
    {
        lock (_lock)
        {
            Interlocked.CompareExchange(ref _appends, null, stream);
            Interlocked.CompareExchange(ref _messages, null, stream);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopped.CancelAsync().ConfigureAwait(false);
        _pipeline.Writer.TryComplete();
        lock (_lock)
        {
            _appends?.Dispose();
            _messages?.Dispose();
        }

        await Task.WhenAll([.. _tasks, PreCopy?.ExpireAsync() ?? Task.CompletedTask]).ConfigureAwait(false);
        _stopped.Dispose();
    }

    private void Start(Func<Task> loop) => _tasks.Add(_transport.Supervisor.RunAsync("peer", () => Task.Run(loop), Gone));

    private async Task PostAllAsync()
    {
        while (await _pipeline.Reader.WaitToReadAsync(_stopped.Token).ConfigureAwait(false))
        {
            while (_pipeline.Reader.TryRead(out Message? message))
            {
                await PostAsync(message).ConfigureAwait(false);
            }
        }
    }

    private async Task PostAsync(Message message)
    {
        if (_backoff.IsActive)
        {
            _counters.SendFailures.Add();
            _transport.Handler.ReportUnreachable(Id);
            return;
        }

        string failure;
        try
        {
            using HttpRequestMessage request = _transport.Request(HttpMethod.Post, $"{Url}/raft");
            byte[] body = RaftWire.Encode(message);
            request.Content = new ByteArrayContent(body);
            request.Content.Headers.ContentType = new("application/protobuf");
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_stopped.Token);
            timeout.CancelAfter(_transport.ReadTimeout);
            using HttpResponseMessage response = await _transport.Client.SendAsync(request, timeout.Token).ConfigureAwait(false);
            Check(response, HttpStatusCode.NoContent, removed: HttpStatusCode.Forbidden);
            _counters.SentBytes.Add(body.Length);
            SetActive();
            return;
        }
        catch (Exception error) when (PeerTransport.IsFailure(error))
        {
            _stopped.Token.ThrowIfCancellationRequested();
            failure = PeerTransport.Describe(error);
        }

        _counters.SendFailures.Add();
        SetInactive(failure);
        _transport.Handler.ReportUnreachable(Id);
    }

    /// <summary>
    /// Throws an <see cref="HttpRequestException"/> unless a response comes from a member of this cluster and has the expected
    /// status. After a mistake in a URL, anything may answer.
    /// </summary>
    /// <param name="removed">The status with which a member says that this one was removed.</param>
    private void Check(HttpResponseMessage response, HttpStatusCode expected, HttpStatusCode removed)
    {
        ulong cluster = PeerHeaders.ClusterIdOf(response) ?? throw new HttpRequestException(
            $"the server responding with status {(int)response.StatusCode} is not a member of an etcd cluster");
        if (cluster != _transport.Identity.ClusterId)
        {
            // Other programs wait for these exact texts (spec 06 §13). etcd logs the warning for a refused stream, and the error
            // for a refused POST request. A member may have no message to post, so either refusal causes both lines here.
            const string Mismatch = "cluster ID mismatch";
            if (IsLineDue(ref _lastForeignCluster))
            {
                (string, object?) peer = ("remote-peer-id", Id.ToString("x"));
                (string, object?) theirs = ("remote-peer-cluster-id", cluster.ToString("x"));
                (string, object?) ours = ("local-member-cluster-id", _transport.Identity.ClusterId.ToString("x"));
                _transport.Log.Warn("request sent was ignored by remote peer due to cluster ID mismatch",
                    peer, theirs, _transport.Log.Local, ours, ("error", Mismatch));
                _transport.Log.Error("request sent was ignored due to cluster ID mismatch", peer, theirs, ours);
            }

            throw new HttpRequestException(Mismatch);
        }

        if (response.StatusCode == removed)
        {
            _transport.Handler.ReportRemoved(Id);
        }

        CheckLineage(PeerHeaders.LineageOf(response));
        if (response.StatusCode != expected)
        {
            throw new HttpRequestException($"peer {Id:x} responded with {(int)response.StatusCode}");
        }
    }

    private void CheckLineage(Lineage? lineage)
    {
        if (Lineage.Differ(lineage, _transport.Handler.Lineage) && _transport.RefusesLineage(Id, string.Join(',', Urls), lineage))
        {
            throw new HttpRequestException("history mismatch");
        }
    }

    /// <summary>
    /// Every 4 s, logs why the peer is not connected or, if it is connected, measures the round-trip time. About every 30 s, it
    /// also records the smoothed round-trip time in a metric, and compares the peer's clock with this member's.
    /// </summary>
    private async Task ProbeAsync()
    {
        const double Weight = 0.125;
        TimeSpan smoothed = TimeSpan.Zero, sinceRecorded = s_recordInterval - s_probeInterval;
        using var timer = new PeriodicTimer(s_probeInterval, _transport.Time);
        while (await timer.WaitForNextTickAsync(_stopped.Token).ConfigureAwait(false))
        {
            sinceRecorded += s_probeInterval;
            if (ActiveSince is null)
            {
                _transport.Log.Warn("prober detected unhealthy status", ("round-tripper-name", "ROUND_TRIPPER_RAFT_MESSAGE"),
                    ("remote-peer-id", Id.ToString("x")), ("rtt", smoothed), ("error", _lastFailure),
                    ("remote-peer-urls", Urls));
                continue;
            }

            try
            {
                long start = _transport.Time.GetTimestamp();
                using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_stopped.Token);
                timeout.CancelAfter(_transport.ReadTimeout);
                using HttpResponseMessage response = await _transport.Client.GetAsync($"{Url}/raft/probing", timeout.Token)
                    .ConfigureAwait(false);
                TimeSpan took = _transport.Time.GetElapsedTime(start);
                smoothed = smoothed == TimeSpan.Zero ? took : smoothed + (Weight * (took - smoothed));
                if (sinceRecorded >= s_recordInterval)
                {
                    ClockDriftCheck.Check(Id, await response.Content.ReadAsByteArrayAsync(timeout.Token).ConfigureAwait(false),
                        _transport.Time.GetUtcNow(), took, _transport.Log);
                }
            }
            catch (Exception error) when (PeerTransport.IsFailure(error))
            {
                continue;
            }

            if (sinceRecorded >= s_recordInterval)
            {
                _counters.RoundTrips.Observe(smoothed);
                sinceRecorded = TimeSpan.Zero;
            }
        }
    }

    /// <summary>
    /// Keeps a stream from the peer open. When a stream that was open for a while ends, it dials again without a pause, because a
    /// refused connection is the quickest sign that the peer has stopped.
    /// </summary>
    private async Task DialAsync(string name, bool isAppendStream)
    {
        TimeSpan pause = s_redialInterval;
        while (!_stopped.IsCancellationRequested)
        {
            long start = _transport.Time.GetTimestamp();
            int turn = Volatile.Read(ref _url);
            string url = UrlAt(turn);
            try
            {
                await ReadStreamAsync(ToHttp(url), name, isAppendStream).ConfigureAwait(false);
            }
            catch (Exception error) when (PeerTransport.IsFailure(error) || error is FormatException)
            {
                if (_stopped.IsCancellationRequested)
                {
                    return;
                }

                SetInactive(PeerTransport.Describe(error), turn);
                _backoff.NoteFailure(error);
                if (error.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
                    && _evidence.Refused(url, Urls))
                {
                    _transport.Handler.ReportStopped(Id);
                }
            }

            pause = _transport.Time.GetElapsedTime(start) >= s_redialInterval ? TimeSpan.Zero
                : DoublingPause.After(pause, s_redialInterval, first: s_shortestRedial);
            await Task.Delay(pause, _transport.Time, _stopped.Token).ConfigureAwait(false);
            await _backoff.WaitAsync(s_redialInterval, _stopped.Token).ConfigureAwait(false);
        }
    }

    private async Task ReadStreamAsync(string url, string name, bool isAppendStream)
    {
        using HttpRequestMessage request = _transport.Request(HttpMethod.Get,
            $"{url}/raft/stream/{name}/{_transport.Identity.Id:x}");
        request.Headers.TryAddWithoutValidation(PeerHeaders.RaftTo, Id.ToString("x"));
        using var stream =
            new IncomingStream(_transport.Connections, _transport.ReadTimeout, TimeProvider.System, _stopped.Token);
        using HttpResponseMessage response = await stream.OpenAsync(request).ConfigureAwait(false);
        Check(response, HttpStatusCode.OK, removed: HttpStatusCode.Gone);
        SetActive();
        _backoff.Reset();
        LogStream("reader", isAppendStream);
        lock (_lock)
        {
            _evidence.StreamOpened();
            _honoursProposalTerms = PeerHeaders.TextOf(response, PeerHeaders.ProposalTerms) is not null;
        }

        string end = "EOF";
        try
        {
            Lineage? lineage = PeerHeaders.LineageOf(response);
            AppendStreamCodec? appends = isAppendStream ? new() : null;
            await stream.ReceiveAsync(response, (ref bytes) => Deliver(ref bytes, appends, lineage)).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            end = error.Message;
            throw;
        }
        finally
        {
            _evidence.StreamClosed();
            if (!_stopped.IsCancellationRequested)
            {
                _transport.Log.Warn("lost TCP streaming connection with remote peer",
                    ("stream-reader-type", NameOf(isAppendStream)), _transport.Log.Local,
                    ("remote-peer-id", Id.ToString("x")), ("error", end));
            }
        }
    }

    private void LogStream(string side, bool isAppendStream) =>
        _transport.Log.Info("established TCP streaming connection with remote peer",
            ($"stream-{side}-type", NameOf(isAppendStream)), _transport.Log.Local, ("remote-peer-id", Id.ToString("x")));

    private static string NameOf(bool isAppendStream) => isAppendStream ? "stream MsgApp v2" : "stream Message";

    /// <summary>Passes all complete messages to the member, which handles them in one step.</summary>
    /// <param name="lineage">
    /// The peer's lineage, which identifies the founding, restore or recovery that its data descends from. It is checked for each
    /// delivery, because this member may learn its own lineage only after the stream has opened.
    /// </param>
    private void Deliver(ref ReadOnlySequence<byte> bytes, AppendStreamCodec? appends, Lineage? lineage)
    {
        CheckLineage(lineage);
        SetActive();
        long length = bytes.Length;
        DeferredActionBatch.Begin();
        try
        {
            while (appends is not null
                ? appends.TryRead(ref bytes, Id, _transport.Identity.Id, out Message? message)
                : MessageStreamCodec.TryRead(ref bytes, out message))
            {
                if (message is not null && _transport.MayReceive(message))
                {
                    _transport.Handler.Receive(TermBoundProposalCodec.FromWire(message));
                }
            }
        }
        finally
        {
            _counters.ReceivedBytes.Add(length - bytes.Length);
            DeferredActionBatch.End();
        }
    }
}
