using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Commands;

/// <summary>An argument that stands for a member: its id in hexadecimal, or its name.</summary>
/// <param name="badId">
/// Gets the reason why the text cannot be parsed as an ID, and returns the error message in etcd's wording.
/// </param>
internal sealed class MemberArgument(string text, Func<string, string> badId)
{
    private MemberReference Member => field ??= new(text);

    /// <summary>Returns the only argument of a "member" command.</summary>
    public static MemberArgument Of(CtlContext context) => context.Arguments is [string only]
        ? new MemberArgument(only, error => $"bad member ID arg ({error}), expecting ID in Hex")
        : throw CommandException.BadArguments("member ID is not provided");

    public Task<ulong> FindAsync(EtcdClient client) => ExplainAsync(() => Member.FindAsync(client, CancellationToken.None));

    /// <inheritdoc cref="MemberReference.FindLearnerAsync"/>
    public Task<ulong> FindLearnerAsync(EtcdClient client, bool waits) =>
        ExplainAsync(() => Member.FindLearnerAsync(client, waits, CancellationToken.None));

    /// <summary>Returns the ID of the only learner that has the given name, even if that name looks like an ID.</summary>
    public static async Task<ulong> FindNamedLearnerAsync(EtcdClient client, string name)
    {
        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync().ConfigureAwait(false);
        MemberInfo[] named = [.. members.Where(member => member.IsLearner && member.Name == name)];
        if (named.Length == 0)
        {
            MemberReference.ThrowIfLearnerIsUnstarted(members, name);
        }

        return named is [MemberInfo only] ? only.Id
            : throw new CommandException(ExitCodes.Error, $"{named.Length} learners are named {name}: see `etcdctl member list`");
    }

    /// <summary>
    /// Turns the errors of a lookup into those of the command. If no member matches and the text is hexadecimal, it is parsed as
    /// an ID, so that the user gets the same errors as from etcd's tools.
    /// </summary>
    private async Task<ulong> ExplainAsync(Func<Task<ulong>> find)
    {
        try
        {
            return text.Length == 0 ? Parse() : await find().ConfigureAwait(false);
        }
        catch (EtcdException error) when (error is { Kind: EtcdErrorKind.MemberNotFound, Advice: { } advice })
        {
            if (!text.All(char.IsAsciiHexDigit))
            {
                throw CommandException.BadArguments(advice);
            }

            return Parse();
        }
        catch (ArgumentException duplicates)
        {
            throw CommandException.BadArguments(duplicates.Message);
        }
    }

    private ulong Parse() =>
        GoText.TryHexUInt64(text, out ulong id, out string error) ? id : throw CommandException.BadArguments(badId(error));
}
