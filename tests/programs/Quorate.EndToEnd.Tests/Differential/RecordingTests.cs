using System.IO.Compression;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Compares Quorate's responses with recorded responses of Go etcd, so Go etcd need not be installed. README.md in this folder
/// explains how to record and replay.
/// </summary>
public sealed class RecordingTests(ITestOutputHelper output)
{
    private const string Flag = "--unsafe-no-fsync";

    [Fact]
    public async Task Quorate_responses_match_the_recordings_of_Go_etcd()
    {
        string? asked = Environment.GetEnvironmentVariable("QUORATE_REPLAY");
        string[] files = string.IsNullOrEmpty(asked)
            ? Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "Differential", "Recordings"), "*.jsonl*")
            : [asked];
        Assert.NotEmpty(files);
        await Parallel.ForEachAsync(files, new ParallelOptions { MaxDegreeOfParallelism = 3 },
            async (file, _) => await ReplayAsync(file));
    }

    [Fact]
    [Interop]
    public async Task Recording_calls_to_Go_etcd_produces_a_parsable_file()
    {
        const int Few = 100;
        string? asked = Environment.GetEnvironmentVariable("QUORATE_RECORD");
        bool isAsked = !string.IsNullOrEmpty(asked);
        string file = isAsked ? asked! : Path.GetTempFileName();
        string program = Environment.GetEnvironmentVariable("QUORATE_RECORD_OF") is { Length: > 0 } given ? given
            : GoEtcd.Newest.Etcd;
        var go = GoEtcd.At(program);
        await using TestCluster cluster = await TestCluster.StartAsync([program], Flag, "--bcrypt-cost=4",
            "--backend-batch-limit=1");
        await using StreamWriter recording = File.CreateText(file);
        using var side = new Side(cluster.Members[0], calls => calls.Intercept(new RecordingCalls(recording)));
        using var unrecorded = new Side(cluster.Members[0]);
        var random = new RandomSteps(Number("QUORATE_FIRST_SEED", 1), go);
        int count = 0;
        foreach (Step step in random.Make().Where(step => !step.Request.Contains("watches", StringComparison.Ordinal))
            .Take(Number("QUORATE_STEPS", isAsked ? 3000 : Few)))
        {
            await step.RunAsync(side);
            random.State.Revision = Math.Max(random.State.Revision,
                (await unrecorded.Calls.Kv.TxnAsync(new TxnRequest(), side.As(null))).Header.Revision);
            count++;
        }

        await recording.DisposeAsync();
        Assert.All(await File.ReadAllLinesAsync(file), line => Assert.NotEmpty(RecordedCall.Parse(line).Answer));
        output.WriteLine($"{count} steps of etcd {go.Version} are in {file}");
        if (!isAsked)
        {
            File.Delete(file);
        }
    }

    private static int Number(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out int number) ? number : otherwise;

    private async Task ReplayAsync(string file)
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], Flag, "--bcrypt-cost=4");
        using var channel = GrpcChannel.ForAddress(cluster.Members[0].Host.ClientUrl);
        var tokens = new Dictionary<string, string>();
        var differences = new StringBuilder();
        int number = 0, found = 0;
        using var reader = new StreamReader(file.EndsWith(".gz", StringComparison.Ordinal)
            ? new GZipStream(File.OpenRead(file), CompressionMode.Decompress)
            : File.OpenRead(file));
        while (await reader.ReadLineAsync() is { } line)
        {
            number++;
            var call = RecordedCall.Parse(line);
            string answer = await AskAsync(channel.CreateCallInvoker(), call, tokens);
            if (call.Request is AuthUserChangePasswordRequest change && KnownDifferences.RefusesPassword(answer))
            {
                var empty = new AuthUserChangePasswordRequest { Name = change.Name };
                answer = await AskAsync(channel.CreateCallInvoker(), call with { Request = empty }, tokens);
            }

            string words = call.Request is HashKVRequest ? $"hash {call.Request}"
                : $"{call.User ?? "-"}: {call.Request.Descriptor.Name} {call.Request}";
            if (!KnownDifferences.AreEqual(new Step(words, _ => Task.FromResult("")),
                SortWithoutOrder.Mask(call.Request, answer), SortWithoutOrder.Mask(call.Request, call.Answer)))
            {
                differences.Append($"\nline {number}: {words}\n  Quorate:  {answer}\n  recorded: {call.Answer}");
                if (++found == 5)
                {
                    break;
                }
            }
        }

        output.WriteLine($"{file}: {number} calls, {found} differences");
        Assert.True(found == 0, $"{file}:{differences}");
    }

    private static async Task<string> AskAsync(CallInvoker calls, RecordedCall call, Dictionary<string, string> tokens)
    {
        string[] names = call.Method.Split('/');
        Marshaller<IMessage> requests = Marshallers.Create<IMessage>(message => message.ToByteArray(), _ =>
            throw new NotSupportedException());
        Marshaller<IMessage> answers = Marshallers.Create(_ => throw new NotSupportedException(),
            RecordedCall.AnswerParser(call.Method).ParseFrom);
        var method = new Method<IMessage, IMessage>(MethodType.Unary, names[1], names[2], requests, answers);
        Grpc.Core.Metadata headers = call.User is not null && tokens.TryGetValue(call.User, out string? token)
            ? new() { { "token", token } } : [];
        try
        {
            IMessage answer = await calls.AsyncUnaryCall(method, null, new CallOptions(headers, Connection.Within(20)),
                call.Request);
            if (answer is AuthenticateResponse login)
            {
                tokens[((AuthenticateRequest)call.Request).Name] = login.Token;
            }

            return RecordedCall.Text(answer);
        }
        catch (RpcException error)
        {
            return $"error {(int)error.StatusCode} {error.Status.Detail}";
        }
    }
}
