using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.WebConsole;

/// <summary>The steps of a plan as the pages have them. Bytes are base64, and 64-bit numbers are decimal texts.</summary>
internal static class PlanJson
{
    private const int MaxSteps = 128;

    /// <summary>
    /// Writes bytes as base64 directly to the output. A string in between would need almost three times the memory of the value.
    /// </summary>
    private static readonly JsonTypeInfo<ReadOnlyMemory<byte>> s_base64 =
        JsonMetadataServices.CreateValueInfo<ReadOnlyMemory<byte>>(new() { TypeInfoResolver = JsonTypeInfoResolver.Combine() },
            JsonMetadataServices.ReadOnlyMemoryByteConverter);

    public static JsonObject Of(PlanStep step)
    {
        JsonObject json = OutcomeOf(step);
        (json["now"], json["then"]) = (Of(step.Now), Of(step.Then));
        if (step.Heir is { } heir)
        {
            json["heir"] = new JsonObject
            {
                ["key"] = heir.Key.ToBase64(),
                ["value"] = JsonValue.Create(heir.Value.Memory, s_base64),
            };
        }

        if (step.Guard is { } guard)
        {
            json["guard"] = new JsonObject { ["key"] = guard.Key.ToBase64(), ["modified"] = $"{guard.ModRevision}" };
        }

        return json;
    }

    /// <summary>
    /// Returns the fields "lastChange", "notes" and "obstacles". The caller's notes and obstacles precede those of the review.
    /// </summary>
    public static async Task<JsonObject> OfReviewAsync(PlanReview review, IEnumerable<string> notes,
        IEnumerable<string> obstacles, CancellationToken cancellation) => new()
        {
            ["lastChange"] = review.LastChange,
            ["notes"] = HealthVerdictJson.Texts([.. notes, .. review.Notes(OptionNames.Fields)]),
            ["obstacles"] =
                HealthVerdictJson.Texts([.. obstacles, .. await review.FindObstaclesAsync(isPreview: true, cancellation)]),
        };

    public static JsonObject OutcomeOf(PlanStep step) => new()
    {
        ["key"] = step.Key.ToBase64(),
        ["action"] = step.Writes ? step.Action.ToString().ToLowerInvariant() : "skip",
        ["reason"] = step.Action switch
        {
            PlanAction.SkipChanged => "it was changed later",
            PlanAction.SkipLeaseEnded => "its lease has ended",
            PlanAction.SkipLeased => "it has a lease",
            PlanAction.SkipDenied => "you may not write it, or another key of its lease",
            PlanAction.SkipTooLarge => "it is too large for a transaction",
            PlanAction.SkipOnlyCopy => "its old name does not get this value back",
            PlanAction.SkipCopyDeleted => $"it was deleted under its new name, {GoText.Quote(step.Guard!.Key.Span)}",
            _ => "",
        },
    };

    /// <summary>
    /// Reads the field "steps" of a request. The page leaves the value in each step's "now" (the key's current state) empty,
    /// because only its revision is compared before the write.
    /// </summary>
    /// <exception cref="FormatException">
    /// The field is missing, has too many steps, or has one that is not a valid create, update or delete.
    /// </exception>
    public static PlanStep[] ReadSteps(JsonElement body)
    {
        try
        {
            JsonElement steps = body.GetProperty("steps");
            return steps.GetArrayLength() <= MaxSteps ? [.. steps.EnumerateArray().Select(ReadStep)]
                : throw new FormatException($"the request has more than {MaxSteps} steps");
        }
        catch (Exception error) when (error is KeyNotFoundException or InvalidOperationException or OverflowException)
        {
            throw new FormatException("the request has no valid steps", error);
        }
    }

    private static JsonObject? Of(KeyValue? pair) => pair is null ? null : new JsonObject
    {
        ["value"] = JsonValue.Create(pair.Value.Memory, s_base64),
        ["lease"] = pair.Lease.ToString(CultureInfo.InvariantCulture),
        ["created"] = $"{pair.CreateRevision}",
        ["modified"] = $"{pair.ModRevision}",
    };

    private static PlanStep ReadStep(JsonElement step)
    {
        ByteString key = ReadBytes(step, "key");
        (KeyValue? now, KeyValue? then) = (ReadPair(step.GetProperty("now"), key), ReadPair(step.GetProperty("then"), key));
        return new PlanStep((step.GetProperty("action").GetString(), now, then) switch
        {
            ("create", null, not null) => PlanAction.Create,
            ("update", not null, not null) => PlanAction.Update,
            ("delete", not null, null) => PlanAction.Delete,
            _ => throw new FormatException("a step is not a valid create, update or delete"),
        }, now, then)
        {
            Heir = step.TryGetProperty("heir", out JsonElement heir)
                ? new KeyValue { Key = ReadBytes(heir, "key"), Value = ReadBytes(heir, "value") } : null,
            Guard = step.TryGetProperty("guard", out JsonElement guard)
                ? new KeyValue { Key = ReadBytes(guard, "key"), ModRevision = ReadNumber(guard, "modified") } : null,
        };
    }

    private static KeyValue? ReadPair(JsonElement pair, ByteString key) => pair.ValueKind == JsonValueKind.Null ? null : new()
    {
        Key = key,
        Value = ReadBytes(pair, "value"),
        Lease = ReadNumber(pair, "lease"),
        ModRevision = ReadNumber(pair, "modified"),
    };

    private static long ReadNumber(JsonElement parent, string name) =>
        long.Parse(parent.GetProperty(name).ToString(), CultureInfo.InvariantCulture);

    private static ByteString ReadBytes(JsonElement parent, string name) =>
        UnsafeByteOperations.UnsafeWrap(parent.GetProperty(name).GetBytesFromBase64());
}
