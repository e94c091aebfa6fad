using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "txn". It reads its comparisons and requests from standard input (spec 07 §7.4).</summary>
internal static class TxnCommand
{
    private const string OpenInputAdvice = "close it, or pass --interactive to send the transaction at its third empty line";

    private static readonly TimeSpan s_adviceDelay = TimeSpan.FromSeconds(2);
    private static readonly Flag<bool> s_interactive = Flag.Boolean("interactive",
        "Prompt for each part of the transaction: the comparisons, the success requests and the failure requests. As on a "
        + "terminal, the transaction is sent at the third empty line, and not at the end of the input", 'i');

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("txn", "[options]",
            "Reads a transaction from standard input and runs it. The input has three sections, each ended by an empty line: "
            + "comparisons, requests to run if all comparisons hold, and requests to run otherwise. Each line has one comparison "
            + "or request, and may end with a # comment. Any other surplus text is refused. The ID in a comparison "
            + "lease(\"key\") = \"ID\" is decimal, or hexadecimal if it has letters or begins with 0x. An ID of 16 digits that "
            + "could be either is refused",
            "printf 'mod(\"foo\") > \"0\"\\n\\nput foo \"over\"\\n\\nput foo \"created\"\\n\\n' | etcdctl txn",
            flags => flags.Add(s_interactive),
            RunAsync),
    ];

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("txn command does not accept argument");
        }

        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        bool prompts = context.Flags.Get(s_interactive);
        var request = new TxnRequest();
        Prompt(context, prompts, "compares:");
        request.Compare.AddRange(Section(ParseCompare));
        Prompt(context, prompts, "success requests (get, put, del):");
        request.Success.AddRange(Section(ParseRequest));
        Prompt(context, prompts, "failure requests (get, put, del):");
        request.Failure.AddRange(Section(ParseRequest));
        if (!prompts && !Input.IsTerminal)
        {
            await WaitForEndOfInputAsync(CtlCommand.ExplicitTimeout(context.Flags)).ConfigureAwait(false);
        }

        TxnResponse response = await client.CallAsync((calls, options) =>
            new KV.KVClient(calls).TxnAsync(request, options), isRead: false).ConfigureAwait(false);
        Printer printer = context.Printer;
        printer.Print(response, () => PrintSimple(printer, response), json => json.Txn(response),
            () => PrintFields(printer, response));
        return ExitCodes.Success;
    }

    private static void Prompt(CtlContext context, bool prompts, string text)
    {
        if (prompts)
        {
            context.Printer.Line(text);
        }
    }

    /// <summary>Reads and parses lines up to an empty one. Throws an error if the input ends before that.</summary>
    private static List<T> Section<T>(Func<string, T> parse)
    {
        var found = new List<T>();
        while (ReadLine().Trim() is { Length: > 0 } line)
        {
            if (!IsEmptyOrComment(line))
            {
                found.Add(parse(line));
            }
        }

        return found;
    }

    private static bool IsEmptyOrComment(string text) => text.AsSpan().TrimStart() is [] or ['#', ..];

    /// <summary>
    /// Waits until the input has ended. A pause proves nothing: the rest of the transaction may still follow a stray empty line.
    /// </summary>
    /// <param name="limit">Null to wait without a limit.</param>
    private static async Task WaitForEndOfInputAsync(TimeSpan? limit)
    {
        Task ended = Task.Run(RequireEndOfInput).WaitAsync(limit ?? Timeout.InfiniteTimeSpan);
        await ended.WaitAsync(s_adviceDelay).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!ended.IsCompleted)
        {
            await Console.Error.WriteLineAsync($"Waiting for the end of the input: {OpenInputAdvice}").ConfigureAwait(false);
        }

        try
        {
            await ended.ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new CommandException(ExitCodes.InvalidInput,
                $"nothing was sent, because the input did not end within --command-timeout: {OpenInputAdvice}");
        }
    }

    /// <summary>Reads the rest of the input, and throws an error if it has more than empty lines and comments.</summary>
    private static void RequireEndOfInput()
    {
        for (bool hasMore = true; hasMore;)
        {
            string line = Input.ReadLine(out hasMore);
            if (!IsEmptyOrComment(line))
            {
                throw new CommandException(ExitCodes.InvalidInput,
                    $"the transaction ends at its third empty line, but the input continues: {line.Trim()}");
            }
        }
    }

    /// <summary>Reads a line. Throws an error if the input ends before the line break.</summary>
    private static string ReadLine()
    {
        string line = Input.ReadLine(out bool isWhole);
        return isWhole ? line : throw new CommandException(ExitCodes.InvalidInput, "EOF");
    }

    private static Compare ParseCompare(string line)
    {
        int parenthesis = line.IndexOf('(', StringComparison.Ordinal);
        if (parenthesis < 0)
        {
            throw Malformed(line);
        }

        string target = line[..parenthesis], key = "", operation = "", value = "";
        string rest = line[(parenthesis + 1)..];
        if (!TryScan(ref rest, ref key, ref operation, ref value))
        {
            throw new CommandException(ExitCodes.InvalidInput,
                $"malformed comparison: {line}; "
                + $"got {target}({GoText.Quote(GoText.ToBytes(key))}) {operation} {GoText.Quote(GoText.ToBytes(value))}");
        }

        if (!IsEmptyOrComment(rest))
        {
            throw new CommandException(ExitCodes.InvalidInput, $"malformed comparison: {line} (text follows the value; "
                + "write each comparison on a line of its own, and escape quotes within a value)");
        }

        var compare = new Compare
        {
            Key = ByteString.CopyFrom(GoText.ToBytes(key)),
            Result = operation switch
            {
                "=" => Compare.Types.CompareResult.Equal,
                "!=" => Compare.Types.CompareResult.NotEqual,
                "<" => Compare.Types.CompareResult.Less,
                ">" => Compare.Types.CompareResult.Greater,
                _ => throw new CommandException(ExitCodes.InvalidInput, $"unknown result op {operation}"),
            },
        };
        switch (target)
        {
            case "val" or "value":
                compare.Target = Compare.Types.CompareTarget.Value;
                compare.Value = ByteString.CopyFrom(GoText.ToBytes(value));
                return compare;
            case "ver" or "version":
                compare.Target = Compare.Types.CompareTarget.Version;
                compare.Version = Number(line, value);
                return compare;
            case "c" or "create":
                compare.Target = Compare.Types.CompareTarget.Create;
                compare.CreateRevision = Number(line, value);
                return compare;
            case "m" or "mod":
                compare.Target = Compare.Types.CompareTarget.Mod;
                compare.ModRevision = Number(line, value);
                return compare;
            case "lease":
                compare.Target = Compare.Types.CompareTarget.Lease;
                compare.Lease = TxnLeaseIdParser.Parse(value) ?? throw InvalidNumber(line);
                return compare;
            default:
                throw new CommandException(ExitCodes.InvalidInput, $"malformed comparison: {line} (unknown target {target})");
        }
    }

    /// <summary>Scans what follows the opening parenthesis. Here, unlike in a request, any Unicode space separates.</summary>
    private static bool TryScan(ref string text, ref string key, ref string operation, ref string value)
    {
        text = text.TrimStart();
        if (ReadLiteral(ref text) is not { } foundKey)
        {
            return false;
        }

        key = foundKey;
        if (!text.StartsWith(')') || text.Length < 2 || !char.IsWhiteSpace(text[1]))
        {
            return false;
        }

        text = text[1..].TrimStart();
        operation = string.Concat(text.TakeWhile(letter => !char.IsWhiteSpace(letter)));
        text = text[operation.Length..].TrimStart();
        if (ReadLiteral(ref text) is not { } foundValue)
        {
            return false;
        }

        value = foundValue;
        return true;
    }

    private static string? ReadLiteral(ref string text)
    {
        if (text.Length == 0 || text[0] is not ('"' or '`'))
        {
            return null;
        }

        char quote = text[0];
        int end = 1;
        while (end < text.Length && text[end] != quote)
        {
            end += quote == '"' && text[end] == '\\' ? 2 : 1;
        }

        if (end >= text.Length || GoText.Unquote(text[..(end + 1)]) is not { } bytes)
        {
            return null;
        }

        text = text[(end + 1)..];
        return GoText.FromBytes(bytes);
    }

    private static RequestOp ParseRequest(string line)
    {
        // A key or a value may begin with #, as in "put colour #fff". So a comment begins only after two arguments, or with a
        // lone # in place of the end of a range.
        List<string> words = RequestLine.Words(line, beginsComment: (before, word) => before.Count > 1
            && ParseWords(line, before) switch
            {
                (not "put", _, [_]) => word == "#" ? true : throw new CommandException(ExitCodes.InvalidInput,
                    $"invalid txn request: {line} (put a space after the # of a comment, or quote the end of the range)"),
                var (_, _, given) => given.Count > 1,
            });
        (string command, FlagSet flags, IReadOnlyList<string> arguments) = ParseWords(line, words);
        if (KeyCommands.HasSurplus(arguments, 2))
        {
            throw new CommandException(ExitCodes.InvalidInput, $"invalid txn request: {line} ({command} takes at most two "
                + "arguments; quote a key or value that has spaces, and escape the quotes within it)");
        }

        return command switch
        {
            "get" => new RequestOp { RequestRange = KeyCommands.GetRequest(flags, arguments) },
            "put" => new RequestOp { RequestPut = KeyCommands.PutRequest(flags, arguments, () => []) },
            _ => new RequestOp { RequestDeleteRange = KeyCommands.DeleteRequest(flags, arguments) },
        };
    }

    private static (string Command, FlagSet Flags, IReadOnlyList<string> Arguments) ParseWords(string line, List<string> words)
    {
        if (words.Count < 2)
        {
            throw new CommandException(ExitCodes.InvalidInput, $"invalid txn compare request: {line}");
        }

        string[] matching = [.. ((string[])["get", "put", "del"])
            .Where(name => name.StartsWith(words[0], StringComparison.Ordinal))];
        if (matching.Length != 1)
        {
            throw new CommandException(ExitCodes.InvalidInput, $"invalid txn request: {line}");
        }

        var flags = new FlagSet();
        switch (matching[0])
        {
            case "get": KeyCommands.GetFlags(flags); break;
            case "put": KeyCommands.PutFlags(flags); break;
            default: KeyCommands.DeleteFlags(flags); break;
        }

        try
        {
            return (matching[0], flags, flags.Parse(words.GetRange(1, words.Count - 1), out _));
        }
        catch (CommandException)
        {
            Console.Error.Write($"Usage:\n  {matching[0]} [flags]\n\nFlags:\n{HelpText.Lines(flags.All)}\n");
            throw new CommandException(ExitCodes.InvalidInput, $"invalid txn request: {line}");
        }
    }

    private static long Number(string line, string value) =>
        GoText.TryInt64(value, out long number, out _) ? number : throw InvalidNumber(line);

    private static CommandException InvalidNumber(string line) =>
        new(ExitCodes.InvalidInput, $"invalid txn compare request: {line}");

    private static CommandException Malformed(string line) => new(ExitCodes.InvalidInput, $"malformed comparison: {line}");

    private static void PrintSimple(Printer printer, TxnResponse response)
    {
        printer.Line(response.Succeeded ? "SUCCESS" : "FAILURE");
        foreach (ResponseOp each in response.Responses)
        {
            printer.Line("");
            switch (each.ResponseCase)
            {
                case ResponseOp.ResponseOneofCase.ResponseRange: KeyCommands.PrintSimple(printer, each.ResponseRange); break;
                case ResponseOp.ResponseOneofCase.ResponsePut: KeyCommands.PrintSimple(printer, each.ResponsePut); break;
                case ResponseOp.ResponseOneofCase.ResponseDeleteRange:
                    KeyCommands.PrintSimple(printer, each.ResponseDeleteRange);
                    break;
            }
        }
    }

    private static void PrintFields(Printer printer, TxnResponse response)
    {
        printer.HeaderFields(response.Header);
        printer.Field("Succeeded", response.Succeeded ? "true" : "false");
        foreach (ResponseOp each in response.Responses)
        {
            switch (each.ResponseCase)
            {
                case ResponseOp.ResponseOneofCase.ResponseRange: KeyCommands.PrintFields(printer, each.ResponseRange); break;
                case ResponseOp.ResponseOneofCase.ResponsePut: KeyCommands.PrintFields(printer, each.ResponsePut); break;
                case ResponseOp.ResponseOneofCase.ResponseDeleteRange:
                    KeyCommands.PrintFields(printer, each.ResponseDeleteRange);
                    break;
            }
        }
    }
}
