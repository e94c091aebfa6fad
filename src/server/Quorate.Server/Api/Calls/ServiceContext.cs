using Grpc.Core;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api.Tenants;
using Quorate.Server.Recording;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// What the services of a member share. A handler learns its caller from <see cref="Identity"/>, writes through
/// <see cref="Proposals"/>, and reads through <see cref="Reads"/>.
/// </summary>
internal sealed class ServiceContext
{
    private volatile CancellationTokenSource _stopping = new();
    private LeaderLossNotifier? _leaderLoss;
    private int _endlessCalls;

    public ServiceContext(Member member, ApiOptions options)
    {
        Member = member;
        Options = options;
        Times = new RequestTimes(member.Options.Metrics);
        AccountFinder = CreateAccountFinder(member, options);
        Reads = new CallReads(member, this);
        Identity = new CallerIdentity(member, options, Reads);
        Limits = new TenantLimits(member);
        Proposals = new CallProposals(member, this);
        Calls = new CallRecorder(member, options.Audit);
    }

    public Member Member { get; }

    public CallerIdentity Identity { get; }

    public CallProposals Proposals { get; }

    public CallReads Reads { get; }

    /// <summary>The histograms of how long requests take, by their type and whether they have succeeded.</summary>
    public RequestTimes Times { get; }

    public ApiOptions Options { get; }

    /// <summary>
    /// The accounts to which each caller's use of processor time and memory is charged, so that both are shared fairly.
    /// </summary>
    internal Accounts Accounts => AccountFinder.Accounts;

    /// <summary>Finds the account in <c>Accounts</c> to which a call's processor time and memory are charged.</summary>
    internal AccountFinder AccountFinder { get; }

    /// <summary>
    /// Enforces the limits that an administrator has set for users and key prefixes, such as on bytes, keys or watchers.
    /// </summary>
    internal TenantLimits Limits { get; }

    /// <summary>Records finished calls in the load statistics, the list of recent calls and the audit log.</summary>
    internal CallRecorder Calls { get; }

    /// <summary>
    /// The number of running calls that can last indefinitely, such as watches and Lock calls. A stopping server waits for it to
    /// reach zero. A gRPC call that has ended still counts until its output is sent, for at most half a second.
    /// </summary>
    public int EndlessCalls => Volatile.Read(ref _endlessCalls);

    /// <summary>
    /// Cancelled when the server begins to close its client listeners. The member still accepts proposals at that point, so
    /// ending calls can clean up.
    /// </summary>
    internal CancellationToken Stopping => _stopping.Token;

    internal LeaderLossNotifier LeaderLoss => LazyInitializer.EnsureInitialized(ref _leaderLoss, () => new(
        () => Task.FromResult(Member.LeaderId != 0), Member.Options.ElectionTimeout, Member.Options.Time, Accounts.Supervisor));

    /// <summary>Calls of the JSON gateway that the server waits for when it stops.</summary>
    internal ActiveGatewayCalls GatewayWork { get; } = new();

    /// <summary>The maximum size of a message from a client, in bytes: --max-request-bytes plus 512 KiB.</summary>
    public int MaxReceiveBytes => MaxReceiveBytesOf(Member);

    public ResponseHeader Header(long revision) => new()
    {
        ClusterId = Member.ClusterId,
        MemberId = Member.Id,
        RaftTerm = Member.Term,
        Revision = revision,
    };

    /// <summary>Creates a response header with this member's current revision.</summary>
    public ResponseHeader Header() => Header(Member.Keyspace.Revision);

    public ResponseHeader Fill(ResponseHeader? header)
    {
        header ??= new ResponseHeader();
        header.ClusterId = Member.ClusterId;
        header.MemberId = Member.Id;
        header.RaftTerm = Member.Term;
        return header;
    }

    /// <summary>Sets the cluster ID, member ID and Raft term in the header of a KV response, and keeps its revision.</summary>
    public void FillHeader(Google.Protobuf.IMessage response) => Fill(response switch
    {
        PutResponse put => put.Header,
        RangeResponse range => range.Header,
        TxnResponse txn => txn.Header,
        DeleteRangeResponse deleted => deleted.Header,
        _ => throw new ArgumentException("unexpected response type", nameof(response)),
    });

    /// <summary>
    /// Returns the error with the status code of the etcd version that the member emulates: unchanged from 3.6 on, and with
    /// UNAVAILABLE before. Use it only for errors whose code differs in that way (spec 02 §13).
    /// </summary>
    public EtcdException AsOfVersion(EtcdException error) =>
        Member.Options.CompatVersion >= new Version(3, 6) ? error : new EtcdException(StatusCode.Unavailable, error.Message);

    public void Log(LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        Member.Options.Log?.Invoke(level, message, fields);

    /// <summary>Returns the account to which a call's processor time and memory are charged.</summary>
    internal Account AccountOf(ServerCallContext call) =>
        call is ClientCall client ? client.Account : Accounts.Of(call.Peer);

    /// <summary>
    /// Returns the user and the address to which a call is attributed in the load statistics and the audit log.
    /// </summary>
    internal static Caller OriginOf(ServerCallContext call) => (call as ClientCall)?.Caller ?? Caller.None;

    internal void NoteStopping() => _stopping.Cancel();

    /// <summary>Replaces <see cref="Stopping"/> for later calls, because the client listeners open again.</summary>
    internal void NoteResuming() => _stopping = new CancellationTokenSource();

    internal void CountLongLived(int change) => Interlocked.Add(ref _endlessCalls, change);

    /// <summary>
    /// Returns the cancellation token to pass to the member; none for a <see cref="ClientCall"/>. The member polls such a call
    /// for its cancellation instead, which is cheaper, because creating its token would need a timer for the deadline.
    /// </summary>
    internal static CancellationToken UnpolledTokenOf(ServerCallContext call) =>
        call is ClientCall ? CancellationToken.None : call.CancellationToken;

    private static AccountFinder CreateAccountFinder(Member member, ApiOptions options) => new(options.Accounts
        ?? new Accounts(FairScheduler.Shared, MemoryBudget.Within(member.Options.Heap, MaxReceiveBytesOf(member)))
        {
            Supervisor = member.Options.Supervisor,
        })
    {
        RequiresLogin = () => member.Auth.IsEnabled,
        UserOfToken = token => member.Auth.UserOfToken(CallMetadata.WithoutScheme(token)),
        UserOfCertificate = standing => options.ClientCertAuth || standing.IsExternal ? standing.Name.Text : null,
        NameOfCertificate = standing => standing.Name.Text,
    };

    private static int MaxReceiveBytesOf(Member member) => member.Options.MaxRequestBytes + (512 * 1024);
}
