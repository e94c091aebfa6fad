using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Observing;
using Quorate.Server.Api.Calls;
using Quorate.Server.Recording;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The gRPC service that reports this member's recent calls, its load, the connections, watchers and leases that each caller has,
/// and the queues of locks.
/// </summary>
internal sealed class CallReportService(ServiceContext services) : Protocol.Observing.Calls.CallsBase
{
    private const int DefaultSeconds = 60;

    public override async Task<CallListResponse> CallList(CallListRequest request, ServerCallContext context)
    {
        string? reader = await ReaderAsync(context).ConfigureAwait(false);
        await services.AccountOf(context).StartJob().TurnAsync();

        // Read the requested key's revision before listing the recent calls. In the other order, the key could be written in
        // between, and the call that wrote it would be missing from the list.
        using Mvcc.RangeResult? read = !request.Key.IsEmpty && MayRead(reader, request.Key, ByteString.Empty)
            ? services.Member.Keyspace.Range(new RangeRequest { Key = request.Key, KeysOnly = true }) : null;
        RangeResponse? current = read?.ToResponse();
        CallListResponse response = services.Calls.Recent.List(request, reader, services.Member.Id);
        response.Header = current is null ? services.Header() : services.Fill(current.Header);
        if (current is not null)
        {
            response.ModRevision = current.Kvs is [var pair] ? pair.ModRevision : 0;
        }

        return response;
    }

    public override async Task<CallLoadResponse> CallLoad(CallLoadRequest request, ServerCallContext context)
    {
        string? reader = await ReaderAsync(context).ConfigureAwait(false);
        Job job = services.AccountOf(context).StartJob();
        await job.TurnAsync();
        double seconds = request.Seconds > 0 ? Math.Min(request.Seconds, LoadMeter.MaxWindow.TotalSeconds) : DefaultSeconds;
        CallLoadResponse response = services.Calls.Load.Report(TimeSpan.FromSeconds(seconds)).ToMessage(reader);
        var census = new CallerResourceCounter(reader);
        await job.TurnAsync();
        census.Add(services.AccountFinder.Open, asking: context);
        census.Add(services.Member.Leases);
        foreach ((WatchStream stream, Caller caller) in services.Calls.Load.Streams)
        {
            await job.TurnAsync();
            census.Add(stream, caller);
        }

        response.Held = census.ToMessage();
        response.Header = services.Header();
        return response;
    }

    public override async Task<LockListResponse> LockList(LockListRequest request, ServerCallContext context)
    {
        // The keys of an election have values, so an observer too gets only those that it may read.
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        if (context is ClientCall call)
        {
            long bytes = LockAndElectionFinder.MaxResponseBytes
                + ((long)LockAndElectionFinder.BytesPerKey * services.Member.Leases.LeasedKeyCount);
            await call.AdmitAsync(bytes).ConfigureAwait(false);
            call.Memory.Charge(bytes);
        }

        Job job = services.AccountOf(context).StartJob();
        await job.TurnAsync();
        string? reader = services.Member.Auth.IsRestricted(caller) ? RequireName(caller) : null;
        var scan = new LockAndElectionFinder(services.Member, (key, end) => MayRead(reader, key, end),
            await ReaderAsync(context).ConfigureAwait(false), job, context.CancellationToken);
        LockListResponse response = await scan.RunAsync().ConfigureAwait(false);
        response.Header = services.Header();
        return response;
    }

    private bool MayRead(string? reader, ByteString key, ByteString end) =>
        reader is null || services.Member.Auth.MayRead(reader, new KeyRange(key.ToByteArray(), end.ToByteArray()));

    /// <summary>
    /// Returns the caller's user name, to which the report must then be restricted. Returns null if the caller may see
    /// everything, because it is root or an observer, or authentication is off.
    /// </summary>
    private async Task<string?> ReaderAsync(ServerCallContext context)
    {
        AuthInfo? caller =
            services.Identity.MustCheck(context) ? await services.Identity.IdentifyAsync(context).ConfigureAwait(false) : null;
        return services.Member.Auth.View.MayObserve(caller) ? null : RequireName(caller);
    }

    private static string RequireName(AuthInfo? caller) => AuthInfo.NameOf(caller) ?? throw EtcdErrors.UserNameEmpty;
}
