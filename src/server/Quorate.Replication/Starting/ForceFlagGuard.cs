using Quorate.Replication.Membership;

namespace Quorate.Replication.Starting;

/// <summary>
/// Keeps a --force-new-cluster that was left in the settings from dropping the peers that the member has gained since, and with
/// them the writes that only they have. The file <c>member/forced</c> says that the flag has had its one start.
/// </summary>
/// <remarks>
/// The file is written before the member can gain a peer, so no start with the flag finds new peers without it. A recovery
/// writes it after its log is durable. A crash in between leaves a member that is alone, for which forcing again loses nothing.
/// The peers are not asked: they may be rebooting, and those of a test copy do answer.
/// </remarks>
internal sealed class ForceFlagGuard(MemberOptions options)
{
    public const string Refusal = "--force-new-cluster was already set at the last start, and this member has peers now";

    private readonly MarkerFile _spent = options.Record.Forced;

    /// <summary>
    /// Arms the flag at a start without it. It also spends a flag that this start will not obey, such as one on a new member.
    /// The caller must have locked the database, or a stray process could arm the flag of a running member.
    /// </summary>
    public void BeginStart(bool isRestart)
    {
        if (!options.HasForceFlag)
        {
            _spent.Delete();
        }
        else if (!(isRestart && options.ForceNewCluster))
        {
            Spend();
        }
    }

    /// <exception cref="BootstrapException">The flag is spent, and the recovery would drop other members.</exception>
    public void Check(ForcedRecovery recovery)
    {
        if (_spent.Exists && !recovery.IsAlone)
        {
            throw new BootstrapException(Refusal)
            {
                Advice = "remove --force-new-cluster from the flags, the environment or the configuration file, and start this "
                    + "member again. Its data is unchanged. Forcing would drop the other members, and the writes that only they "
                    + $"have. To do that on purpose, delete {_spent.Path}, and start with the flag",
            };
        }
    }

    public void Spend() => _spent.Update("--force-new-cluster was set at the last start");
}
