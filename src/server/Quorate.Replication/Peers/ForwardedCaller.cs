namespace Quorate.Replication.Peers;

/// <summary>What a member tells the leader about the caller of a promotion (spec 04 §4.4).</summary>
/// <param name="Token">The caller's token, which the leader checks again; null if there is none.</param>
/// <param name="User">
/// The user as which a certificate has logged the caller in at the forwarding member; null if there is a token or no login.
/// </param>
internal sealed record ForwardedCaller(string? Token, string? User);
