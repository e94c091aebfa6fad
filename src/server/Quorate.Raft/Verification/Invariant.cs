using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Quorate.Raft.Verification;

/// <summary>
/// Assertions of the core and of the member that runs it. They stay enabled in release builds, because a member that continued
/// after a violated invariant could spread wrong data to other members.
/// </summary>
internal static class Invariant
{
    public static void Require([DoesNotReturnIf(false)] bool condition, string message)
    {
        if (!condition)
        {
            throw new RaftFatalException(message);
        }
    }

    public static void Require(
        [DoesNotReturnIf(false)] bool condition,
        [InterpolatedStringHandlerArgument(nameof(condition))] ref InvariantMessage message)
    {
        if (!condition)
        {
            throw new RaftFatalException(message.ToString());
        }
    }
}
