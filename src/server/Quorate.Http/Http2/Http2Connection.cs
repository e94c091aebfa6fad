using System.Buffers.Binary;
using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>
/// The server side of an HTTP/2 connection (RFC 9113): the loop that reads frames, the frames that concern the whole connection,
/// and its end. gRPC calls are handled without ASP.NET: the thread that reads a call, or the one that completes its result, also
/// writes the response. All other requests go to ASP.NET.
/// </summary>
/// <remarks>
/// A connection has one lock. This class, <see cref="RequestReceiver"/>, <see cref="ResponseWriter"/> and
/// <see cref="FrameSender"/> take it. It guards <see cref="OutgoingFrameBuffer"/>, <see cref="StreamTable"/>,
/// <see cref="ReceiveWindows"/>, <see cref="ShutdownDeliveryCheck"/> and <see cref="ResponseScheduler"/>, which never lock.
/// </remarks>
internal sealed class Http2Connection : IRunningCalls
{
    private static readonly TimeSpan s_lingerTime = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly OutgoingFrameBuffer _writer = new();
    private readonly KeepAliveTimer _keepAlive;
    private readonly FrameReader _reader;
    private readonly StreamTable _streams;
    private readonly ReceiveWindows _windows;
    private readonly ShutdownDeliveryCheck _delivery;
    private readonly ResponseScheduler _scheduler;
    private readonly FrameSender _sender;
    private readonly GoAwaySender _goAway;
    private bool _hasSettings;

    public Http2Connection(ConnectionContext context, IByteChannel channel, Http2Server server)
    {
        Context = context;
        Server = server;
        Accounts = server.AccountFinder.Connect(VerifiedCaller.Of(context.Features), CountWaiting,
            context.RemoteEndPoint, context.Features.Get<ConnectionHeapBytes>());
        _keepAlive = new KeepAliveTimer(server.Limits, hasTls: context.Features.Get<ITlsConnectionFeature>() is not null);
        long share = server.NextShare;
        _reader = new FrameReader(channel, _keepAlive, share);
        _streams = new StreamTable(server, _writer, context.Features.Get<ConnectionLimit>(), Accounts.Caller.Footprint);
        _delivery = new ShutdownDeliveryCheck(_writer);
        _scheduler = new ResponseScheduler(_writer, _streams, _delivery, share);
        _sender = new FrameSender(_gate, _writer, _scheduler, channel, context, Accounts.Own);
        _goAway = new GoAwaySender(this, _gate, _writer, _streams, _sender);
        Responses = new ResponseWriter(_gate, _writer, _streams, _scheduler, _sender);
        _windows = new ReceiveWindows(_writer, _streams, Accounts.Own.Budget, share);
        Requests = new RequestReceiver(this, _gate, _writer, _streams, _windows, _scheduler, _sender);
    }

    public Http2Server Server { get; }

    public ConnectionAccounts Accounts { get; }

    public ConnectionContext Context { get; }

    public IFeatureCollection Features => Context.Features;

    public RequestReceiver Requests { get; }

    public ResponseWriter Responses { get; }

    /// <summary>Is created on first use. The connection's lock guards it.</summary>
    public DelayedRefusals Refusals => field ??= new(_gate, _writer, _streams, _sender, _goAway);

    public bool IsEmpty => ListStreams().Length == 0;

    /// <summary>
    /// Handles requests until either side closes the connection. It does not pause reading while calls are busy, because the next
    /// frame may be the data, the cancellation or the window update that a running call waits for.
    /// </summary>
    public async Task RunAsync()
    {
        using CancellationTokenRegistration closing =
            Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested.Register(Shutdown) ?? default;
        if (Features.Get<DetachableConnection>() is { } detachable)
        {
            detachable.Detach(CheckAlive);
        }
        else
        {
            Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(_ => CheckAlive(Environment.TickCount64), this);
        }

        using var memory = new ExtraConnectionMemory(Context);
        bool isBroken = false;
        try
        {
            bool isOpen = await _reader.ReceivePrefaceAsync().ConfigureAwait(false);
            if (isOpen)
            {
                // Send the settings before any response, because the client expects them first.
                SendSettings();
                VerifiedCaller.Of(Features)?.Http2 = this;
            }

            while (isOpen && !_sender.IsBroken)
            {
                ProcessFrames();
                _reader.TrimIfCrowded(memory);
                if (!memory.TrySet(_reader.ExtraBytes + Requests.HeaderBytes + _streams.Bytes))
                {
                    _sender.Break();
                }
                else if (_reader.IsTurnOver)
                {
                    _reader.BeginTurn();
                    await Task.Yield();
                }
                else
                {
                    isOpen = await _reader.ReceiveAsync().ConfigureAwait(false);
                }
            }
        }
        catch (Http2Exception error)
        {
            _goAway.Fail(error.Error, error.Message);
            isBroken = true;
        }
        catch (Exception error)
            when (error is IOException or SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // The client has disconnected.
        }
        finally
        {
            await CloseAsync(isBroken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the gRPC calls that are running, or whose responses wait for the client.</summary>
    public ClientCall[] ListCalls()
    {
        lock (_gate)
        {
            return [.. _streams.Open.Where(stream => stream.Exchange is null).Select(stream => stream.Call).OfType<ClientCall>()];
        }
    }

    public void RefuseNewCalls() => Accounts.Own.Supervisor.Observe("connection", GoAwayAsync());

    public void ResetAllExcept(IReadOnlyCollection<ServerCallContext> kept)
    {
        foreach (Http2Stream stream in ListStreams().Where(each => each.Call is null || !kept.Contains(each.Call)))
        {
            Responses.Reject(stream, CallEnding.ResetOf(stream));
        }
    }

    /// <inheritdoc cref="Http2Server.HasWork"/>
    public bool HasWork(TimeSpan patience)
    {
        bool hasWork;
        lock (_gate)
        {
            bool isReading = _delivery.HasProgressed(patience);
            hasWork = _streams.Open.Any(stream => stream.IsInProgress || (stream.Pending is not null && isReading))
                || _delivery.Probe(patience) || _goAway.IsUnderWay;
            if (!hasWork && _streams.Open.Count == 0)
            {
                _goAway.NameLastStream();
            }
        }

        _sender.Send();
        return hasWork;
    }

    /// <summary>
    /// Processes all complete frames in the input buffer. Responses that are ready at once are sent together. It stops early when
    /// <c>FrameReader.IsTurnOver</c> says that the connection must yield its thread.
    /// </summary>
    private void ProcessFrames()
    {
        DeferredActionBatch.Begin();
        try
        {
            while (!_reader.IsTurnOver && _reader.TryPeek(out Http2Frame frame))
            {
                Process(frame);
                _reader.Consume(frame);
            }
        }
        finally
        {
            DeferredActionBatch.End();
        }
    }

    private void Process(in Http2Frame frame)
    {
        uint incomplete = Requests.IncompleteStream;
        if (incomplete != 0 && (frame.Type != FrameType.Continuation || frame.StreamId != incomplete))
        {
            throw new Http2Exception(Http2Error.Protocol, "a header block is incomplete");
        }

        if (!_hasSettings && (frame.Type != FrameType.Settings || frame.Has(FrameFlags.Acknowledge)))
        {
            throw new Http2Exception(Http2Error.Protocol, "the first frame must be SETTINGS");
        }

        switch (frame.Type)
        {
            case FrameType.Data:
                Requests.ReceiveData(frame);
                break;
            case FrameType.Headers:
            case FrameType.Continuation when incomplete != 0:
                Requests.ReceiveHeaders(frame);
                break;
            case FrameType.Priority:
                Requests.ReceivePriority(frame);
                break;
            case FrameType.Reset:
                Requests.ReceiveReset(frame);
                break;
            case FrameType.Settings:
                ReceiveSettings(frame);
                _hasSettings = true;
                break;
            case FrameType.Ping:
                ReceivePing(frame);
                break;
            case FrameType.GoAway:
                // The client opens no more streams, but it may finish those that are open.
                frame.RequireConnection();
                Http2Frame.RequireLength(frame.Payload.Length >= 8);
                break;
            case FrameType.WindowUpdate:
                Http2Frame.RequireLength(frame.Payload.Length == 4);
                ReceiveWindowUpdate(frame.StreamId, Http2Frame.ReadUInt31(frame.Payload));
                break;
            case FrameType.PushPromise or FrameType.Continuation:
                throw new Http2Exception(Http2Error.Protocol, $"unexpected frame {frame.Type}");
        }
    }

    private void CountWaiting(int change)
    {
        lock (_gate)
        {
            _windows.CountWaiting(change);
        }

        _sender.Send();
    }

    private void SendSettings()
    {
        List<(Http2Setting, uint)> settings =
        [
            (Http2Setting.MaxConcurrentStreams, (uint)Server.Limits.MaxStreams),
            (Http2Setting.InitialWindowSize, (uint)_windows.InitialWindow),
            (Http2Setting.MaxHeaderListSize, HpackDecoder.MaxListSize),
        ];
        if (Server.NextShare < HpackDecoder.MaxBytes)
        {
            settings.Add((Http2Setting.HeaderTableSize, HpackDecoder.SmallTableSize));
        }

        lock (_gate)
        {
            _writer.WriteSettings([.. settings]);
            _writer.WriteWindowUpdate(0, _windows.ConnectionWindow - ResponseScheduler.DefaultWindow);
        }

        _sender.Send();
    }

    private void ReceiveSettings(in Http2Frame frame)
    {
        frame.RequireConnection();
        ReadOnlySpan<byte> payload = frame.Payload;
        if (frame.Has(FrameFlags.Acknowledge))
        {
            Http2Frame.RequireLength(payload.IsEmpty);
            return;
        }

        Http2Frame.RequireLength(payload.Length % Http2Frame.SettingLength == 0);
        lock (_gate)
        {
            // Apply only the last initial window size. A frame may repeat that setting thousands of times, and applying it visits
            // every stream.
            uint window = _scheduler.InitialWindow;
            for (; payload.Length > 0; payload = payload[Http2Frame.SettingLength..])
            {
                var key = (Http2Setting)BinaryPrimitives.ReadUInt16BigEndian(payload);
                Apply(key, BinaryPrimitives.ReadUInt32BigEndian(payload[2..]), ref window);
            }

            if (!_hasSettings)
            {
                _windows.AdaptTo(frame.Payload);
            }

            _scheduler.SetInitialWindow(window);
            _writer.WriteSettingsAcknowledgement();
            _scheduler.FillOutput();
        }

        _sender.Send();
    }

    /// <summary>Applies a setting of the client (RFC 9113 §6.5.2). Those that the server never uses are ignored.</summary>
    private void Apply(Http2Setting key, uint value, ref uint window)
    {
        switch (key)
        {
            case Http2Setting.HeaderTableSize:
                _writer.LimitHeaderTable(value);
                break;
            case Http2Setting.InitialWindowSize when value > int.MaxValue:
                throw new Http2Exception(Http2Error.FlowControl, "the window is too large");
            case Http2Setting.InitialWindowSize:
                window = value;
                break;
        }
    }

    private void ReceiveWindowUpdate(uint id, uint count)
    {
        Http2Stream? invalid = null;
        lock (_gate)
        {
            if (id == 0)
            {
                _scheduler.GrowConnectionWindow(count);
            }
            else if (_streams.Find(id) is { } stream && !_scheduler.GrowStreamWindow(stream, count))
            {
                invalid = stream;
            }

            _scheduler.FillOutput();
        }

        if (invalid is not null)
        {
            Responses.Reject(invalid, Http2Error.Protocol);
        }

        _sender.Send();
    }

    private void ReceivePing(in Http2Frame frame)
    {
        frame.RequireConnection();
        Http2Frame.RequireLength(frame.Payload.Length == 8);
        lock (_gate)
        {
            if (frame.Has(FrameFlags.Acknowledge))
            {
                long payload = BinaryPrimitives.ReadInt64BigEndian(frame.Payload);
                _delivery.RecordAcknowledgement(payload);
                _goAway.RecordAcknowledgement(payload);
            }
            else
            {
                _keepAlive.CountClientPing(hasOpenStreams: _streams.Open.Count > 0, _writer.HasRespondedSincePing);
                _writer.WritePingAcknowledgement(frame.Payload);
            }
        }

        _sender.Send();
    }

    /// <summary>Pings a silent client, and closes the connection if it does not answer in time.</summary>
    /// <returns>The time of the next check, as a value of <c>Environment.TickCount64</c>.</returns>
    private long CheckAlive(long now)
    {
        switch (_keepAlive.Check(now))
        {
            case KeepAliveTimer.Step.Disconnect:
                Context.Abort();
                break;
            case KeepAliveTimer.Step.SendPing:
                lock (_gate)
                {
                    _writer.WritePing(now);
                }

                _sender.Send();
                break;
        }

        return _keepAlive.NextCheck;
    }

    /// <summary>
    /// Called when the server shuts down. Accepts no more calls, and cancels the <c>Stopping</c> token of each open call. Calls
    /// that would never end by themselves, such as watches, then end, so that their clients connect to another member.
    /// </summary>
    private void Shutdown() => Accounts.Own.Supervisor.Observe("connection", ShutDownAsync());

    private async Task ShutDownAsync()
    {
        Task closing = GoAwayAsync();
        NoteStopping();
        await closing.ConfigureAwait(false);
        NoteStopping(); // for the calls that were on their way
    }

    private Task GoAwayAsync()
    {
        Task closing;
        lock (_gate)
        {
            closing = _goAway.BeginAsync();
        }

        _sender.Send();
        return closing;
    }

    private void NoteStopping()
    {
        foreach (Http2Stream stream in ListStreams())
        {
            stream.Call?.NoteStopping();
        }
    }

    private Http2Stream[] ListStreams()
    {
        lock (_gate)
        {
            return [.. _streams.Open];
        }
    }

    private async Task CloseAsync(bool isBroken)
    {
        Requests.DropHeaders();
        Http2Stream[] streams;
        lock (_gate)
        {
            streams = _streams.CloseAll();
        }

        foreach (Http2Stream stream in streams)
        {
            stream.Abort();
        }

        if (isBroken)
        {
            await LingerAsync().ConfigureAwait(false);
        }

        // Wait only a limited time for the remaining output. A client that has closed only its sending side may never read it.
        Task sent = _sender.WaitUntilSentAsync();
        await sent.WaitAsync(MemoryBudget.StallTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!sent.IsCompleted)
        {
            _sender.Break();
        }

        _sender.End();
    }

    /// <summary>
    /// Reads and discards what the client still sends, for up to a second. If the socket were closed with unread data, the
    /// operating system would reset the connection, and the client might never see the GOAWAY frame with the error.
    /// </summary>
    private async Task LingerAsync()
    {
        Task limit = Task.Delay(s_lingerTime);
        try
        {
            if (await Task.WhenAny(_sender.WaitUntilSentAsync(), limit).ConfigureAwait(false) != limit)
            {
                await _sender.CloseAsync().ConfigureAwait(false);
                while (true)
                {
                    Task<int> receiving = _reader.DiscardAsync().AsTask();
                    if (await Task.WhenAny(receiving, limit).ConfigureAwait(false) == limit)
                    {
                        Context.Abort();
                        await ((Task)receiving).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                        return;
                    }

                    if (await receiving.ConfigureAwait(false) == 0)
                    {
                        return;
                    }
                }
            }

            Context.Abort();
        }
        catch (Exception error)
            when (error is IOException or SocketException or OperationCanceledException or InvalidOperationException)
        {
            // The client has disconnected.
        }
    }
}
