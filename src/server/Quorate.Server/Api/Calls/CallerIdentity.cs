using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Replication.Running;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>Determines the user who makes a call, from its token or its certificate.</summary>
internal sealed class CallerIdentity(Member member, ApiOptions options, CallReads reads)
{
    internal CertificateLogin Certificates { get; } = new(member.Auth, options);

    internal CertificateRefusalAdvice CertificateAdvice => field ??= new(member, Certificates);

    internal ExternalCallerGuard ExternalCallers { get; } = new(member.Auth, options);

    /// <summary>Whether a call must be identified and checked. Handlers ask this, and not whether auth is on.</summary>
    public bool MustCheck(ServerCallContext call) => member.Auth.IsEnabled || ExternalCallers.Concerns(call);

    /// <summary>
    /// Returns the authenticated caller (spec 03 §6.6). It is nameless (<see cref="AuthInfo.IsNameless"/>) while auth is off, or
    /// if the call has neither a token nor a certificate that names a user. Throws if its token or certificate is refused.
    /// </summary>
    public async ValueTask<AuthInfo?> IdentifyAsync(ServerCallContext call)
    {
        // Catch up with the leader first if the token may come from a login that this member has not applied. This precedes the
        // check of IsEnabled, because the member may not even have applied the entry that turned authentication on.
        string? token = CallMetadata.TokenOf(call);
        if (member.MayLackLogin(token))
        {
            await member.ReadBarrierAsync(call.CancellationToken).ConfigureAwait(false);
        }

        AuthInfo? nameless = ExternalCallers.Mark(null, call);
        if (!member.Auth.View.AppliesTo(nameless))
        {
            return null;
        }

        if (token is not null)
        {
            // Record the user in the call, for the load statistics and the audit log. That may have been impossible when it
            // arrived, if this member did not know the token yet.
            AuthInfo? user = member.Auth.Resolve(token);
            if (user is not null && call is ClientCall client)
            {
                client.Caller = client.Caller.As(user.Username);
            }

            return ExternalCallers.Mark(user, call);
        }

        if (Certificates.ClaimOf(call) is not { } claim)
        {
            return nameless;
        }

        // The user may just have been added through another member, so catch up before refusing the certificate. Where
        // no known user is needed, nameless callers may make some calls, which must not begin to need a quorum.
        if (Certificates.NeedsKnownUser(claim) && Certificates.LacksUser(claim))
        {
            await reads.BarrierAsync(call.CancellationToken).ConfigureAwait(false);
        }

        return ExternalCallers.Mark(Certificates.Resolve(call, claim), call);
    }
}
