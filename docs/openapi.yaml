---
openapi: "3.0.3"
info:
  title: "The administration API of pgregent"
  version: "1"
  description: "Unknown fields in a request are refused. A client must ignore unknown\
    \ fields in a response."
security:
- password: []
paths:
  /regent/health:
    get:
      operationId: "health"
      description: "Checks the cluster. This also works without a quorum."
      tags:
      - "clients"
      x-access: "viewer"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/HealthReport"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/members:
    get:
      operationId: "members"
      description: "Lists the members."
      tags:
      - "clients"
      x-access: "administrator"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterMembers"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/operations:
    get:
      operationId: "operations"
      description: "Lists the running and the recent operations of all members."
      tags:
      - "clients"
      x-access: "administrator"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationList"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/operations/{id}:
    get:
      operationId: "operation"
      description: "Returns the state of an operation."
      tags:
      - "clients"
      x-access: "administrator"
      parameters:
      - name: "id"
        in: "path"
        required: true
        description: ""
        schema:
          type: "string"
      - name: "member"
        in: "query"
        required: false
        description: "the member that runs it. This saves asking all members"
        schema:
          type: "string"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/operations/{id}/cancel:
    post:
      operationId: "cancel"
      description: "Cancels an operation that has not passed its point of no return.\
        \ It may run for a moment longer."
      tags:
      - "clients"
      x-access: "administrator"
      parameters:
      - name: "id"
        in: "path"
        required: true
        description: ""
        schema:
          type: "string"
      - name: "member"
        in: "query"
        required: false
        description: "the member that runs it. This saves asking all members"
        schema:
          type: "string"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/events:
    get:
      operationId: "events"
      description: "Lists the recent events of all members. This also works without\
        \ a quorum."
      tags:
      - "clients"
      x-access: "administrator"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/EventList"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/report:
    get:
      operationId: "report"
      description: "Returns a member's part of a bug report; here the default is the\
        \ member that is asked. This also works without a quorum."
      tags:
      - "clients"
      x-access: "authenticated"
      parameters:
      - name: "member"
        in: "query"
        required: false
        description: "by default the leader"
        schema:
          type: "string"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ReportPart"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/webhook-test:
    post:
      operationId: "test_webhook"
      description: "Makes every member send a message to its webhook."
      tags:
      - "clients"
      x-access: "administrator"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Completed"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/switchover:
    post:
      operationId: "switchover"
      description: "Makes a standby the primary, without losing a commit."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/NewLeader"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SwitchoverRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/failover:
    post:
      operationId: "failover"
      description: "Promotes a standby, even if the cluster has no leader."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/NewLeader"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ManualFailover"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/pause:
    post:
      operationId: "pause"
      description: "Turns maintenance mode on, and waits until all members have seen\
        \ that."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/resume:
    post:
      operationId: "resume"
      description: "Turns maintenance mode off, and waits until all members have seen\
        \ that."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/config:
    post:
      operationId: "change_config"
      description: "Changes the dynamic configuration, after all members have checked\
        \ the change."
      tags:
      - "clients"
      x-access: "administrator"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConfigChange"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConfigChanged"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/rolling-restart:
    post:
      operationId: "rolling_restart"
      description: "Restarts the standbys one at a time, and then switches over."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RestartRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/agent-restart:
    post:
      operationId: "restart_agents"
      description: "Restarts the agents one at a time, which activates a newly installed\
        \ version. PostgreSQL keeps running."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/maintenance/start:
    post:
      operationId: "start_maintenance"
      description: "Moves the leader role and the reads away from a machine, and ends\
        \ when that machine may be rebooted."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MaintenanceStart"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/maintenance/end:
    post:
      operationId: "end_maintenance"
      description: "Waits until a machine has caught up, and returns it to service."
      tags:
      - "clients"
      x-access: "administrator"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MaintenanceEnd"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/repository:
    get:
      operationId: "repository"
      description: "Says which repository this agent uses, and whether it is trusted."
      tags:
      - "clients"
      x-access: "authenticated"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RepositoryStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/backups:
    get:
      operationId: "backups"
      description: "Lists the backups and the times that can be restored."
      tags:
      - "clients"
      x-access: "authenticated"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupList"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
    post:
      operationId: "backup"
      description: "Takes a backup on the primary."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/BackupTaken"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/drills:
    post:
      operationId: "drill"
      description: "Proves that the latest backup can be restored up to the present.\
        \ Without room, it only verifies checksums."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DrillRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/copy:
    get:
      operationId: "copy"
      description: "Describes a member's restored copy."
      tags:
      - "clients"
      x-access: "authenticated"
      parameters:
      - name: "member"
        in: "query"
        required: false
        description: "by default the leader"
        schema:
          type: "string"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Copy"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
    post:
      operationId: "restore_copy"
      description: "Restores a copy of the database beside the cluster."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Copy"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CopyRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/copy/discard:
    post:
      operationId: "discard_copy"
      description: "Cancels a member's restore or drill, and removes its copy."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MemberRef"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/generation:
    get:
      operationId: "generation"
      description: "Describes the running or the last restore or upgrade of the cluster."
      tags:
      - "clients"
      x-access: "authenticated"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/GenerationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/enable-backups:
    post:
      operationId: "plan_enable_backups"
      description: "Tests a backup repository on all members, and creates a plan to\
        \ enable backups to it."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EnableBackups"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/disable-backups:
    post:
      operationId: "plan_disable_backups"
      description: "Creates a plan to disable backups and WAL archiving. Nothing is\
        \ deleted from the repository."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/trust-repository:
    post:
      operationId: "plan_trust_repository"
      description: "Creates a plan to mark the repository as trusted. Confirm it only\
        \ if the repository's keys were not stolen."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/replace-cluster:
    post:
      operationId: "plan_replace_cluster"
      description: "Plans to replace the data of all nodes with a restored copy."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ReplaceRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/restore-in-place:
    post:
      operationId: "plan_restore_in_place"
      description: "Plans to restore a backup over one member's data. The plan replace-cluster\
        \ then switches to the result."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/InPlaceRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/upgrade:
    post:
      operationId: "plan_upgrade"
      description: "Checks all members, rehearses a major upgrade, and plans it."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UpgradeRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/upgrade-back:
    post:
      operationId: "plan_upgrade_back"
      description: "Checks the standby that was held on the old version, and creates\
        \ a plan to return the cluster to that version."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/WayBackRequest"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/finish-upgrade:
    post:
      operationId: "plan_finish_upgrade"
      description: "Creates a plan to upgrade the standby that was held on the old\
        \ version. The upgrade then cannot be undone."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/plans/discard-old-data:
    post:
      operationId: "plan_discard_old_data"
      description: "Plans to delete the data directories that restores and upgrades\
        \ have set aside."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Plan"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/confirmations:
    post:
      operationId: "confirm"
      description: "Carries out a plan."
      tags:
      - "clients"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Result"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Confirmation"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/agent:
    get:
      operationId: "agent"
      description: "Describes the agent's process."
      tags:
      - "agents"
      x-access: "administrator"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RunningAgent"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/restart-check:
    get:
      operationId: "check_restart"
      description: "Describes the agent's process, or refuses if the agent would not\
        \ come back after an exit."
      tags:
      - "agents"
      x-access: "administrator"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RunningAgent"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/events/read:
    post:
      operationId: "read_events"
      description: "Returns the events that this member has recorded or received after\
        \ a position."
      tags:
      - "agents"
      x-access: "viewer"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EventCursor"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/EventPage"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/events/announce:
    post:
      operationId: "announce_events"
      description: "Makes this member read the events of another."
      tags:
      - "agents"
      x-access: "viewer"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EventSource"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Empty"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/events/config:
    post:
      operationId: "claim_config"
      description: "Records that the caller has just written this configuration directly\
        \ to the DCS."
      tags:
      - "agents"
      x-access: "administrator"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConfigVersion"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Empty"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/check-config:
    post:
      operationId: "check_config"
      description: "Checks a proposed configuration, and changes nothing."
      tags:
      - "agents"
      x-access: "administrator"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConfigProposal"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConfigFindings"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/repository/keys:
    post:
      operationId: "repository_keys"
      description: "Gives a new member the keys of the repository."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RepositoryRef"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RepositoryKeys"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/repository/try:
    post:
      operationId: "try_repository"
      description: "Saves the keys of a repository, and tests them. The primary also\
        \ initializes the repository for this cluster."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RepositoryTrial"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RepositoryFindings"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/repository/forget:
    post:
      operationId: "forget_repository"
      description: "Deletes the keys of a repository that is not in use."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RepositoryRef"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Empty"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/repository/take-over:
    post:
      operationId: "take_over_repository"
      description: "Makes this cluster the owner of a repository."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RepositoryRef"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Empty"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/restore-points:
    post:
      operationId: "restore_point"
      description: "Creates a restore point on the primary."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RestorePoint"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/archive-backlog:
    post:
      operationId: "archive_backlog"
      description: "Counts the WAL files up to a restore point that the primary has\
        \ yet to archive."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RestorePoint"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ArchiveBacklog"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/upgrade-checks:
    post:
      operationId: "check_upgrade"
      description: "Finds the obstacles to a major upgrade. The primary also rehearses\
        \ it."
      tags:
      - "agents"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/UpgradeFindings"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UpgradeTrial"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/data-directories:
    get:
      operationId: "data_directories"
      description: "Describes the data directories."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DataDirectories"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/data-directories/remove:
    post:
      operationId: "remove_old_data"
      description: "Deletes old data directories."
      tags:
      - "agents"
      x-access: "authenticated"
      x-result:
        $ref: "#/components/schemas/Completed"
      parameters:
      - name: "id"
        in: "query"
        description: "the ID for the operation that the request starts. A second request\
          \ with this ID returns the same operation"
        schema:
          type: "string"
          pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/OldDataRemoval"
      responses:
        "202":
          description: "Admitted"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/OperationStatus"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/new-data:
    post:
      operationId: "new_data"
      description: "Returns a part of the manifest of an upgrade."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PieceRef"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Piece"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
  /regent/v1/peer/copy-offers:
    post:
      operationId: "offer_copy"
      description: "Lets pg_basebackup read the copy that is to replace the cluster's\
        \ data."
      tags:
      - "agents"
      x-access: "authenticated"
      parameters: []
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/GenerationRef"
      responses:
        "200":
          description: "Done"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/CopyAccess"
        default:
          description: "The status follows from the reason"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Problem"
components:
  securitySchemes:
    password:
      type: "http"
      scheme: "basic"
  schemas:
    ArchiveBacklog:
      description: "The number of WAL files up to a restore point that are not archived\
        \ yet."
      type: "object"
      properties:
        own:
          type: "integer"
          format: "int32"
        inherited:
          type: "integer"
          format: "int32"
          description: "those that former primaries have left"
      required:
      - "own"
      - "inherited"
    BackupList:
      description: "The backups in the repository, and the times that can be restored."
      type: "object"
      properties:
        ranges:
          type: "array"
          items:
            $ref: "#/components/schemas/Range"
          description: "the time ranges that can be restored, the latest first"
        backups:
          type: "array"
          items:
            $ref: "#/components/schemas/Entry"
          description: "the backups, the oldest first"
        drill:
          allOf:
          - $ref: "#/components/schemas/Drill"
          description: "the last successful drill that has restored a copy"
        verified:
          type: "string"
          format: "date-time"
          description: "when a later drill, which had no room for a copy, has verified\
            \ the checksums"
        program:
          type: "string"
          description: "the command line that runs pgBackRest on the repository"
      required:
      - "program"
    BackupRequest:
      description: "A backup outside the schedule."
      type: "object"
      properties:
        full:
          type: "boolean"
          description: "copy all files, not only those that have changed since the\
            \ last full backup"
    BackupTaken:
      description: "The result of a backup."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "BackupTaken"
        label:
          type: "string"
        full:
          type: "boolean"
        bytes:
          type: "integer"
          format: "int64"
          description: "the size of the database"
        checksum_errors:
          type: "boolean"
          description: "whether the database has damaged pages, which are then in\
            \ the backup too"
        summary:
          type: "string"
      required:
      - "type"
      - "label"
      - "bytes"
      - "summary"
    ClusterMembers:
      description: "The members of a cluster, as the DCS has them."
      type: "object"
      properties:
        cluster:
          type: "string"
        paused:
          type: "boolean"
        members:
          type: "array"
          items:
            $ref: "#/components/schemas/MemberStatus"
      required:
      - "cluster"
    Completed:
      description: "The result of an operation that has nothing to report but its\
        \ success."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "Completed"
        summary:
          type: "string"
      required:
      - "type"
      - "summary"
    Condition:
      description: "The health of the cluster, without the texts that change all the\
        \ time."
      type: "object"
      properties:
        state:
          type: "string"
          enum:
          - "OK"
          - "DEGRADED"
          - "DOWN"
          - "UNKNOWN"
        status:
          type: "string"
          enum:
          - "ok"
          - "warning"
          - "critical"
        problems:
          type: "array"
          items:
            type: "string"
          description: "the code of each warning and critical problem, followed by\
            \ the member concerned, if any"
      required:
      - "state"
      - "status"
    ConfigChange:
      description: "A change of the dynamic configuration. Every member checks it\
        \ before it is written."
      type: "object"
      properties:
        patch:
          type: "object"
          additionalProperties: {}
          description: "it is merged into the configuration; null removes a key"
        dry_run:
          type: "boolean"
          description: "only check the change"
    ConfigChanged:
      description: "The outcome of a change of the dynamic configuration."
      type: "object"
      properties:
        written:
          type: "boolean"
          description: "false after a dry run, or if the configuration already had\
            \ these values"
        configuration:
          type: "object"
          additionalProperties: {}
        warnings:
          type: "array"
          items:
            type: "string"
          description: "such as a member that could not check the change"
    ConfigFindings:
      description: "Why a proposed configuration would not work on a member."
      type: "object"
      properties:
        errors:
          type: "array"
          items:
            type: "string"
        incomplete:
          type: "string"
          description: "why the check could not be completed"
    ConfigProposal:
      description: "The parts of a proposed configuration that a member can check."
      type: "object"
      properties:
        parameters:
          type: "object"
          additionalProperties: {}
          description: "the changed parameters of PostgreSQL"
        pooler:
          type: "object"
          additionalProperties: {}
          description: "the pooler section of the configuration, if it has changed"
        backup:
          type: "object"
          additionalProperties: {}
          description: "the section postgresql.backup, if it has changed"
    ConfigVersion:
      description: "Names a version of the /config key."
      type: "object"
      properties:
        version:
          type: "string"
      required:
      - "version"
    Confirmation:
      description: "A request to carry out a plan. It is refused if the data generation,\
        \ or another basis of the plan, has changed."
      type: "object"
      properties:
        id:
          type: "string"
          description: "the ID that the operation gets, so that a repeated confirmation\
            \ does not run it again"
        member:
          type: "string"
          description: "the member that has made the plan"
        cluster:
          type: "string"
        generation:
          type: "integer"
          format: "int64"
          description: "the ID of the cluster's data, which each restore and upgrade\
            \ changes"
        target:
          type: "string"
          description: "what the operation leads to or acts on, such as a time, a\
            \ version or a repository"
      required:
      - "id"
      - "member"
      - "cluster"
      - "generation"
      - "target"
    Copy:
      description: "A restored database that runs beside the cluster. It accepts connections\
        \ only through its Unix socket."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "Copy"
        member:
          type: "string"
          description: "the member on whose machine it runs"
        content:
          $ref: "#/components/schemas/RestoredContent"
        socket_directory:
          type: "string"
        port:
          type: "integer"
          format: "int32"
        user:
          type: "string"
          description: "the superuser, who needs no password there"
        summary:
          type: "string"
      required:
      - "type"
      - "member"
      - "content"
      - "socket_directory"
      - "port"
      - "user"
      - "summary"
    CopyAccess:
      description: "Says how pg_basebackup reaches a restored copy."
      type: "object"
      properties:
        port:
          type: "integer"
          format: "int32"
        user:
          type: "string"
        identity:
          type: "string"
          format: "password"
          description: "the key and the certificate, in PEM format, with which both\
            \ sides authenticate"
        tablespaces:
          type: "object"
          additionalProperties:
            type: "string"
          description: "the location of each tablespace, by its OID"
      required:
      - "port"
      - "user"
      - "identity"
    CopyRequest:
      description: "A request to restore a backup as a separate database server. The\
        \ running cluster is not changed."
      type: "object"
      properties:
        target:
          $ref: "#/components/schemas/RestoreTarget"
        member:
          type: "string"
          description: "the member that gets the copy; by default the leader"
        former_repository:
          type: "string"
          description: "the location of a repository that was given up after a rotation"
        accept_untrusted:
          type: "boolean"
          description: "use the repository even if a thief may have its keys"
      required:
      - "target"
    DataDirectories:
      description: "A member's data directories."
      type: "object"
      properties:
        obstacles:
          type: "array"
          items:
            type: "string"
          description: "why the directory in use could not be exchanged for another"
        old:
          type: "array"
          items:
            $ref: "#/components/schemas/OldDirectory"
        volumes:
          type: "array"
          items:
            $ref: "#/components/schemas/Volume"
    DataReplaced:
      description: "The result of a restore or an upgrade of the whole cluster."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "DataReplaced"
        generation:
          type: "integer"
          format: "int64"
        version:
          type: "integer"
          format: "int32"
          description: "the major version of PostgreSQL that the cluster runs now"
        replaced_end:
          allOf:
          - $ref: "#/components/schemas/WalPosition"
          description: "the shutdown checkpoint of the replaced primary, if it was\
            \ shut down cleanly"
        summary:
          type: "string"
      required:
      - "type"
      - "generation"
      - "version"
      - "summary"
    Drill:
      description: "A trial restore, and how long it took until the copy accepted\
        \ writes."
      type: "object"
      properties:
        time:
          type: "string"
          format: "date-time"
        seconds:
          type: "integer"
          format: "int64"
      required:
      - "time"
      - "seconds"
    DrillRequest:
      description: "A trial restore of the latest backup, which is checked and then\
        \ removed."
      type: "object"
      properties:
        member:
          type: "string"
          description: "the member that restores it; by default a standby"
        accept_untrusted:
          type: "boolean"
          description: "use the repository even if a thief may have its keys"
    Empty:
      description: "A request or a response without fields."
      type: "object"
      properties: {}
    EnableBackups:
      description: "The setup of daily backups and WAL archiving."
      type: "object"
      properties:
        repository:
          $ref: "#/components/schemas/RepositoryAccess"
        keep_days:
          type: "integer"
          format: "int32"
          description: "how many days back a restore must be possible; by default\
            \ the current setting, or else 14"
        take_over:
          type: "boolean"
          description: "use the repository of another cluster that is gone for good"
      required:
      - "repository"
    Entry:
      description: "One backup."
      type: "object"
      properties:
        label:
          type: "string"
        full:
          type: "boolean"
        time:
          type: "string"
          format: "date-time"
        timeline:
          type: "integer"
          format: "int64"
        bytes:
          type: "integer"
          format: "int64"
        checksum_errors:
          type: "boolean"
        foreign:
          type: "boolean"
          description: "whether another cluster has taken it"
      required:
      - "label"
      - "time"
      - "timeline"
      - "bytes"
    Event:
      description: "Something that has happened in the cluster. It contains no secret."
      type: "object"
      properties:
        id:
          type: "string"
          description: "the same on all members"
        time:
          type: "string"
          format: "date-time"
        category:
          type: "string"
          enum:
          - "leader"
          - "health"
          - "operation"
          - "config"
          - "access"
          - "unknown"
        member:
          type: "string"
          description: "the member that has recorded it"
        summary:
          type: "string"
          description: "a sentence for the operator. Its wording may change"
        details:
          type: "array"
          items:
            type: "string"
          description: "further lines, such as a cause or the changed settings"
        caller:
          type: "string"
          description: "the address from which it was requested, with the user name\
            \ that the client has stated"
        duration_millis:
          type: "integer"
          format: "int64"
          description: "present once an operation or a leader change has ended"
        health:
          allOf:
          - $ref: "#/components/schemas/Condition"
          description: "present for a change of health"
      required:
      - "id"
      - "time"
      - "category"
      - "member"
      - "summary"
    EventCursor:
      description: "A position in a member's events."
      type: "object"
      properties:
        log:
          type: "string"
          description: "identifies the agent's process. With any other value, the\
            \ position is the beginning"
        sequence:
          type: "integer"
          format: "int64"
      required:
      - "log"
      - "sequence"
    EventList:
      description: "The recent events, the oldest first."
      type: "object"
      properties:
        events:
          type: "array"
          items:
            $ref: "#/components/schemas/Event"
        omissions:
          type: "array"
          items:
            $ref: "#/components/schemas/Problem"
          description: "the members that did not answer. Their latest events may be\
            \ missing"
    EventPage:
      description: "Some of a member's events."
      type: "object"
      properties:
        events:
          type: "array"
          items:
            $ref: "#/components/schemas/Event"
        next:
          $ref: "#/components/schemas/EventCursor"
      required:
      - "next"
    EventSource:
      description: "Names a member that has new events."
      type: "object"
      properties:
        member:
          type: "string"
      required:
      - "member"
    GenerationRef:
      description: "Names the restore that will begin this generation."
      type: "object"
      properties:
        generation:
          type: "integer"
          format: "int64"
      required:
      - "generation"
    GenerationStatus:
      description: "What restores and upgrades have done to the cluster's data."
      type: "object"
      properties:
        generation:
          type: "integer"
          format: "int64"
          description: "the ID of the data; zero until the first restore or upgrade"
        held:
          $ref: "#/components/schemas/WayBackStandby"
        last_change:
          allOf:
          - $ref: "#/components/schemas/OperationStatus"
          description: "the running or most recent restore, upgrade or rollback of\
            \ an upgrade"
        last_upgrade:
          allOf:
          - $ref: "#/components/schemas/UpgradeRequest"
          description: "the options of that change, if it is an upgrade"
        last_restore:
          allOf:
          - $ref: "#/components/schemas/Restore"
          description: "the options of that change, if it is a restore"
        summary:
          type: "string"
      required:
      - "generation"
      - "summary"
    HealthProblem:
      description: "A problem of the cluster, and its remedy."
      type: "object"
      properties:
        check:
          type: "string"
          description: "the name of the check that has found it. Later versions may\
            \ add checks"
        code:
          type: "string"
          enum:
          - "member_not_registered"
          - "member_down"
          - "no_agent_answers"
          - "agent_down"
          - "fencing_broken"
          - "agent_cannot_report"
          - "wal_discarded"
          - "archive_gap"
          - "archive_unconfirmed"
          - "archiving_stalled"
          - "repository_untrusted"
          - "backups_disabled"
          - "repository_taken_over"
          - "foreign_backup"
          - "checksum_errors"
          - "repository_full"
          - "backup_failing"
          - "backup_overdue"
          - "no_backup_yet"
          - "drill_failed"
          - "drill_overdue"
          - "drill_without_restore"
          - "backup_setting_invalid"
          - "restore_only_in_place"
          - "standby_cannot_back_up"
          - "certificate_rejected"
          - "certificate_not_renewed"
          - "certificate_expiring"
          - "certificate_unreadable"
          - "certificate_expired"
          - "clocks_differ"
          - "dcs_unreachable"
          - "quorum_lost"
          - "quorum_forming"
          - "dcs_server_down"
          - "disk_unreadable"
          - "disk_nearly_full"
          - "disk_full"
          - "wal_not_writable"
          - "no_failover_candidate"
          - "quorum_needs_leader"
          - "standby_not_promotable"
          - "stopped_for_restore_or_upgrade"
          - "generation_key_unreadable"
          - "restore_or_upgrade_running"
          - "upgrade_unfinished"
          - "old_data_kept"
          - "restore_unfinished"
          - "node_keeps_commits"
          - "receive_lag"
          - "replay_paused"
          - "replay_lag"
          - "two_primaries"
          - "primary_read_only"
          - "primary_hangs"
          - "primary_stopped"
          - "promotion_pending"
          - "failover_needs_operator"
          - "failover_pending"
          - "agent_cannot_query"
          - "paused_without_agent"
          - "paused"
          - "agents_restarting"
          - "agent_restart_without_primary"
          - "node_in_maintenance"
          - "restart_pending"
          - "pooler_down"
          - "pooler_cannot_enforce_rule"
          - "pooler_has_advisories"
          - "pooler_full"
          - "rival_recovery"
          - "removed_node_running"
          - "removed_node_stopped"
          - "this_node_removed"
          - "standby_not_streaming"
          - "alter_system_differs"
          - "cross_site_unsupported"
          - "setting_ignored"
          - "database_read_only"
          - "hba_invalid"
          - "webhook_failing"
          - "webhook_missing"
          - "output_plugin_untrusted"
          - "slot_lost"
          - "slot_retains_wal"
          - "no_synchronous_standby"
          - "commits_wait_for_standby"
          - "versions_differ"
          - "architectures_differ"
          - "collations_differ"
          - "extensions_differ"
          - "wraparound_near"
          - "wraparound_reached"
          - "unknown"
          description: "the problem within that check; empty only if an older agent\
            \ has reported it"
        severity:
          type: "string"
          enum:
          - "critical"
          - "warning"
          - "notice"
        problem:
          type: "string"
        remedy:
          type: "string"
        about:
          type: "string"
          description: "the member concerned, if the problem could simply be a result\
            \ of that member being down"
      required:
      - "check"
      - "severity"
      - "problem"
      - "remedy"
    HealthReport:
      description: "Whether the cluster accepts writes, and what is wrong with it."
      type: "object"
      properties:
        state:
          type: "string"
          enum:
          - "OK"
          - "DEGRADED"
          - "DOWN"
          - "UNKNOWN"
        summary:
          type: "string"
        forecast:
          type: "string"
          description: "what the cluster will do next, or what it would do if the\
            \ primary failed"
        status:
          type: "string"
          enum:
          - "ok"
          - "warning"
          - "critical"
          description: "the severity of the first problem, for a monitoring system"
        problems:
          type: "array"
          items:
            $ref: "#/components/schemas/HealthProblem"
          description: "the problems found, with causes listed before their effects"
        nodes:
          type: "object"
          additionalProperties:
            $ref: "#/components/schemas/NodeHealth"
        dcs_servers:
          type: "integer"
          format: "int32"
        dcs_serving:
          type: "integer"
          format: "int32"
          description: "how many of the DCS's servers work"
        reported_by:
          type: "string"
      required:
      - "state"
      - "summary"
      - "forecast"
      - "status"
      - "dcs_servers"
      - "dcs_serving"
    InPlaceRequest:
      description: "A restore over one member's own data, for disks without room for\
        \ a copy. The cluster keeps its data until a {@link ReplaceRequest} is confirmed."
      type: "object"
      properties:
        target:
          $ref: "#/components/schemas/RestoreTarget"
        member:
          type: "string"
          description: "the member whose data is overwritten; by default a standby"
        overwrite_last_copy:
          type: "boolean"
          description: "go on although no other member runs as the primary. The repository\
            \ is then verified first"
      required:
      - "target"
    Loss:
      description: "Something that is lost if a plan is carried out."
      type: "object"
      properties:
        kind:
          type: "string"
          enum:
          - "commits"
          - "database"
          - "files"
          - "way_back"
          - "logical_slots"
          - "backups"
          - "backups_of_another_cluster"
          - "repository_keys"
          - "archiving"
          - "connections"
          - "protection"
          - "unknown"
        description:
          type: "string"
      required:
      - "kind"
      - "description"
    MaintenanceEnd:
      description: "Returns a machine to service."
      type: "object"
      properties:
        node:
          type: "string"
        no_wait:
          type: "boolean"
          description: "only remove the mark, as for a machine that is gone for good"
      required:
      - "node"
    MaintenanceStart:
      description: "Prepares a machine for a reboot."
      type: "object"
      properties:
        node:
          type: "string"
          description: "the name of a member or a witness"
        accept_quorum_loss:
          type: "boolean"
          description: "go on although the DCS has no majority without this machine"
        accept_no_synchronous_standby:
          type: "boolean"
          description: "go on although no synchronous standby remains"
      required:
      - "node"
    ManualFailover:
      description: "The promotion of a standby, even if the cluster has no leader.\
        \ With asynchronous replication, the commits that the standby has not received\
        \ are lost."
      type: "object"
      properties:
        candidate:
          type: "string"
        accept_data_loss:
          type: "boolean"
          description: "promote it even if it may lack commits that were acknowledged\
            \ synchronously"
        former_primary_is_down:
          type: "boolean"
          description: "promote it even if the former primary may be running in failsafe\
            \ mode without knowing this standby. If the former primary is in fact\
            \ running, the cluster gets two primaries."
      required:
      - "candidate"
    MemberRef:
      description: "Names a member."
      type: "object"
      properties:
        member:
          type: "string"
          description: "by default the leader"
    MemberStatus:
      description: "One member of a cluster."
      type: "object"
      properties:
        name:
          type: "string"
        role:
          type: "string"
          enum:
          - "leader"
          - "standby_leader"
          - "sync_standby"
          - "quorum_standby"
          - "replica"
        state:
          type: "string"
          description: "Patroni's word for the state of PostgreSQL, such as \"running\"\
            \ or \"streaming\""
        api_url:
          type: "string"
        host:
          type: "string"
          description: "the address of PostgreSQL"
        port:
          type: "integer"
          format: "int32"
        timeline:
          type: "integer"
          format: "int64"
        lag_bytes:
          type: "integer"
          format: "int64"
          description: "how far a standby is behind the leader"
        pending_restart:
          type: "boolean"
        tags:
          type: "object"
          additionalProperties: {}
      required:
      - "name"
      - "role"
      - "state"
    NewLeader:
      description: "The result of a switchover or a failover."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "NewLeader"
        name:
          type: "string"
          description: "the new leader, which may be another member than the candidate"
        summary:
          type: "string"
      required:
      - "type"
      - "name"
      - "summary"
    NodeHealth:
      description: "One member's part of the report."
      type: "object"
      properties:
        answers:
          type: "boolean"
          description: "whether its agent answers"
        postgres:
          type: "string"
          description: "what its server does, such as \"commits\", \"standby\" or\
            \ \"stopped\""
        version:
          type: "string"
        disk_free:
          type: "integer"
          format: "int64"
          description: "the free disk space in bytes"
        pooler_port:
          type: "integer"
          format: "int64"
          description: "the port of its pooler, if the pooler accepts clients"
        backup:
          type: "string"
        extensions:
          type: "object"
          additionalProperties:
            type: "string"
          description: "the extensions that its databases have, with the version of\
            \ their files on this node"
      required:
      - "postgres"
    OldDataRemoval:
      description: "The old directories whose removal an operator has confirmed."
      type: "object"
      properties:
        generation:
          type: "integer"
          format: "int64"
        directories:
          type: "array"
          items:
            $ref: "#/components/schemas/OldDirectory"
      required:
      - "generation"
    OldDirectory:
      description: "A directory that a restore or an upgrade has set aside."
      type: "object"
      properties:
        path:
          type: "string"
        content:
          type: "string"
          enum:
          - "files"
          - "database"
          - "database_with_unarchived_wal"
      required:
      - "path"
      - "content"
    OperationList:
      description: "The running and the recent operations."
      type: "object"
      properties:
        operations:
          type: "array"
          items:
            $ref: "#/components/schemas/OperationStatus"
          description: "the oldest first"
        omissions:
          type: "array"
          items:
            $ref: "#/components/schemas/Problem"
          description: "why operations may be missing, such as a member that does\
            \ not answer"
    OperationStatus:
      description: "The state of some work that the agents do. The work goes on if\
        \ its caller disconnects."
      type: "object"
      properties:
        id:
          type: "string"
        kind:
          type: "string"
          enum:
          - "switchover"
          - "failover"
          - "pause"
          - "rolling_restart"
          - "agent_restart"
          - "maintenance_start"
          - "maintenance_end"
          - "backup"
          - "drill"
          - "restore_copy"
          - "discard_copy"
          - "plan"
          - "enable_backups"
          - "disable_backups"
          - "trust_repository"
          - "replace_cluster"
          - "upgrade_check"
          - "upgrade"
          - "upgrade_back"
          - "finish_upgrade"
          - "discard_old_data"
          - "cleanup"
          - "analyze"
          - "unknown"
        member:
          type: "string"
          description: "the member that does the work. It is absent if all do, as\
            \ in an upgrade"
        request:
          type: "object"
          additionalProperties: {}
          description: "the action and the fields of the request, without any secret;\
            \ empty for the agent's own work"
        phase:
          type: "string"
          enum:
          - "running"
          - "succeeded"
          - "refused"
          - "failed"
          - "canceled"
          - "unknown"
        cancelable:
          type: "boolean"
          description: "false once the operation has passed its point of no return,\
            \ or has ended. A restore whose prepared data is kept can be canceled\
            \ after its end"
        started:
          type: "string"
          format: "date-time"
        ended:
          type: "string"
          format: "date-time"
        progress:
          type: "array"
          items:
            type: "string"
          description: "the latest steps, the oldest first, for the operator"
        result:
          allOf:
          - $ref: "#/components/schemas/Result"
          description: "present if the operation has succeeded"
        problem:
          allOf:
          - $ref: "#/components/schemas/Problem"
          description: "present if it has ended in any other way"
      required:
      - "id"
      - "kind"
      - "phase"
      - "started"
    Piece:
      description: "A part of the manifest of an upgrade. It is empty at the end."
      type: "object"
      properties:
        content:
          type: "string"
          format: "byte"
      required:
      - "content"
    PieceRef:
      description: "A position in the manifest of an upgrade."
      type: "object"
      properties:
        generation:
          type: "integer"
          format: "int64"
        offset:
          type: "integer"
          format: "int64"
      required:
      - "generation"
      - "offset"
    Plan:
      description: "What a destructive operation would do. Nothing happens until the\
        \ plan is confirmed."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "Plan"
        kind:
          type: "string"
          enum:
          - "switchover"
          - "failover"
          - "pause"
          - "rolling_restart"
          - "agent_restart"
          - "maintenance_start"
          - "maintenance_end"
          - "backup"
          - "drill"
          - "restore_copy"
          - "discard_copy"
          - "plan"
          - "enable_backups"
          - "disable_backups"
          - "trust_repository"
          - "replace_cluster"
          - "upgrade_check"
          - "upgrade"
          - "upgrade_back"
          - "finish_upgrade"
          - "discard_old_data"
          - "cleanup"
          - "analyze"
          - "unknown"
          description: "the operation that the confirmation starts"
        summary:
          type: "string"
        losses:
          type: "array"
          items:
            $ref: "#/components/schemas/Loss"
          description: "what will be lost"
        notes:
          type: "array"
          items:
            type: "string"
          description: "what else the operator should know"
        expires:
          type: "string"
          format: "date-time"
          description: "when the plan becomes invalid. A restart of the agent that\
            \ made the plan also invalidates it"
        confirmation:
          $ref: "#/components/schemas/Confirmation"
      required:
      - "type"
      - "kind"
      - "summary"
      - "expires"
      - "confirmation"
    Problem:
      description: "Why a request or an operation has not succeeded."
      type: "object"
      properties:
        reason:
          type: "string"
          enum:
          - "invalid"
          - "unauthenticated"
          - "forbidden"
          - "not_found"
          - "conflict"
          - "busy"
          - "too_late"
          - "stale_plan"
          - "unsupported"
          - "unavailable"
          - "failed"
          - "canceled"
          - "outcome_unknown"
        message:
          type: "string"
          description: "the cause and its remedy, for the operator. Its wording may\
            \ change"
        operation:
          type: "string"
          description: "the ID of the operation that is in the way, or whose outcome\
            \ is unknown"
      required:
      - "reason"
      - "message"
    Range:
      description: "Times that can be restored."
      type: "object"
      properties:
        version:
          type: "integer"
          format: "int32"
          description: "the major version of PostgreSQL"
        timeline:
          type: "integer"
          format: "int64"
        from:
          type: "string"
          format: "date-time"
        to:
          type: "string"
          format: "date-time"
          description: "when the last WAL was archived. The last commit is earlier"
        end_lsn:
          type: "integer"
          format: "int64"
          description: "the end of that WAL"
        last_backup:
          type: "string"
        ending:
          type: "string"
          enum:
          - "open"
          - "closed"
          - "gap"
      required:
      - "version"
      - "timeline"
      - "from"
      - "to"
      - "end_lsn"
      - "last_backup"
      - "ending"
    ReplaceRequest:
      description: "The replacement of the data on all nodes with a restored copy."
      type: "object"
      properties:
        member:
          type: "string"
          description: "the member that has the copy; by default that of a restore\
            \ which waits, or else the leader"
        no_drain:
          type: "boolean"
          description: "disconnect the clients instead of waiting for their transactions"
        prepare_only:
          type: "boolean"
          description: "only distribute the copy. A later request without this switches\
            \ to it"
    ReportPart:
      description: "One member's part of a bug report. It has neither secrets nor\
        \ SQL text."
      type: "object"
      properties:
        member:
          type: "string"
        files:
          type: "object"
          additionalProperties:
            type: "string"
          description: "the content of each file, by its name"
        members:
          type: "array"
          items:
            type: "string"
          description: "the members that this one knows of"
      required:
      - "member"
    RepositoryAccess:
      description: "The location and the credentials of a repository, which stores\
        \ backups and archived WAL."
      type: "object"
      properties:
        location:
          type: "string"
          description: "s3://BUCKET/PATH, or the absolute path of a directory that\
            \ is mounted on every node"
        s3:
          allOf:
          - $ref: "#/components/schemas/S3"
          description: "required for a location in S3"
        passphrase:
          type: "string"
          format: "password"
          description: "the passphrase that encrypts the repository. Store it outside\
            \ the cluster"
      required:
      - "location"
    RepositoryFindings:
      description: "What a member has found in a repository, and in its own settings\
        \ for archiving."
      type: "object"
      properties:
        has_backups:
          type: "boolean"
        has_other_owner:
          type: "boolean"
        unexposed:
          type: "boolean"
          description: "true if the repository is empty and cannot be opened with\
            \ any key that the member used earlier"
        needs_restart:
          type: "boolean"
          description: "whether archive_mode is off"
        has_archive:
          type: "boolean"
          description: "whether the member already archives WAL somewhere"
    RepositoryKeys:
      description: "The lines of pgBackRest's configuration that are the same on all\
        \ nodes."
      type: "object"
      properties:
        lines:
          type: "array"
          items:
            type: "string"
            format: "password"
    RepositoryRef:
      description: "Identifies a backup repository. The ID also names the file in\
        \ which each node keeps the repository's options."
      type: "object"
      properties:
        id:
          type: "string"
        owner:
          type: "string"
          description: "the ID by which the repository knows this cluster"
      required:
      - "id"
    RepositoryStatus:
      description: "The repository that an agent uses."
      type: "object"
      properties:
        id:
          type: "string"
          description: "a new ID is assigned each time backups are enabled. It is\
            \ absent while they are disabled"
        location:
          type: "string"
        trusted:
          type: "boolean"
          description: "false after the cluster's secrets were rotated, because a\
            \ thief who stole them may also have the repository's keys"
        former:
          type: "array"
          items:
            type: "string"
          description: "the locations of untrusted repositories that the cluster no\
            \ longer uses"
    RepositoryTrial:
      description: "Asks a member to save the settings of a backup repository and\
        \ to test its access."
      type: "object"
      properties:
        ref:
          $ref: "#/components/schemas/RepositoryRef"
        access:
          $ref: "#/components/schemas/RepositoryAccess"
        keep_days:
          type: "integer"
          format: "int32"
      required:
      - "ref"
      - "access"
      - "keep_days"
    RestartRequest:
      description: "A restart of the standbys, one at a time, followed by a switchover."
      type: "object"
      properties:
        members:
          type: "array"
          items:
            type: "string"
          description: "the members to restart; by default all"
        only_pending:
          type: "boolean"
          description: "restart only the members on which a changed parameter is waiting\
            \ for a restart"
        no_drain:
          type: "boolean"
          description: "disconnect the primary's clients instead of waiting for their\
            \ transactions"
    Restore:
      description: "A restore of the whole cluster."
      type: "object"
      properties:
        member:
          type: "string"
          description: "the member that restores the backup"
        target:
          $ref: "#/components/schemas/RestoreTarget"
        in_place:
          type: "boolean"
        waiting:
          type: "boolean"
          description: "whether the members keep their work, until the restore is\
            \ requested again or canceled"
        restored:
          type: "boolean"
          description: "whether that member has the complete result ready"
      required:
      - "member"
    RestorePoint:
      description: "A named point in the WAL, and a segment at or after it that is\
        \ complete."
      type: "object"
      properties:
        name:
          type: "string"
        segment:
          type: "string"
      required:
      - "name"
      - "segment"
    RestoreTarget:
      description: "What is restored from a repository."
      type: "object"
      properties:
        time:
          type: "string"
          format: "date-time"
          description: "the point in time to restore; by default the end of the WAL\
            \ archive"
        backup:
          type: "string"
          description: "the label of the backup to begin with, instead of the latest\
            \ that is suitable"
        timeline:
          type: "integer"
          format: "int64"
          description: "the timeline to follow; by default the one that was current\
            \ at the requested time"
        accept_gap:
          type: "boolean"
          description: "restore as much as possible, even if the archive lacks WAL\
            \ before that time"
    RestoredContent:
      description: "Describes the data that a restore has produced. The data may end\
        \ earlier than was requested."
      type: "object"
      properties:
        target:
          allOf:
          - $ref: "#/components/schemas/RestoreTarget"
          description: "what was requested"
        at_target:
          type: "boolean"
          description: "whether recovery stopped at a commit after the requested time.\
            \ If so, repeating the restore would not recover more data"
        as_of:
          type: "string"
          format: "date-time"
          description: "the time of the last transaction that was replayed, or the\
            \ backup's start if there was none"
        timeline:
          type: "integer"
          format: "int64"
          description: "the timeline on which the recovery has ended"
        backup:
          type: "string"
        warnings:
          type: "array"
          items:
            type: "string"
          description: "sentences that the operator must see before relying on the\
            \ data"
      required:
      - "target"
      - "as_of"
      - "timeline"
      - "backup"
    Result:
      description: "What a successful operation has produced."
      oneOf:
      - $ref: "#/components/schemas/Completed"
      - $ref: "#/components/schemas/NewLeader"
      - $ref: "#/components/schemas/BackupTaken"
      - $ref: "#/components/schemas/Copy"
      - $ref: "#/components/schemas/DataReplaced"
      - $ref: "#/components/schemas/Plan"
      - $ref: "#/components/schemas/UpgradeFindings"
      discriminator:
        propertyName: "type"
    RunningAgent:
      description: "The process of a member's agent."
      type: "object"
      properties:
        id:
          type: "string"
          description: "changes with each start"
        version:
          type: "string"
        ready:
          type: "boolean"
          description: "whether it reaches the DCS, and its PostgreSQL runs"
      required:
      - "id"
      - "version"
    S3:
      description: "The server and the keys of a bucket."
      type: "object"
      properties:
        region:
          type: "string"
        endpoint:
          type: "string"
          description: "HOST or HOST:PORT of a server with TLS; by default Amazon's"
        ca_file:
          type: "string"
          description: "the path of a private CA's certificate, which every node must\
            \ have"
        key_id:
          type: "string"
          format: "password"
        secret_key:
          type: "string"
          format: "password"
      required:
      - "region"
      - "key_id"
      - "secret_key"
    SwitchoverRequest:
      description: "A planned change of the primary."
      type: "object"
      properties:
        leader:
          type: "string"
          description: "if present, the request is refused unless this member is the\
            \ leader"
        candidate:
          type: "string"
          description: "by default, the agents choose one"
        no_drain:
          type: "boolean"
          description: "disconnect the clients instead of waiting for their transactions"
    UpgradeFindings:
      description: "What one member has found in its check before a major upgrade."
      type: "object"
      properties:
        type:
          type: "string"
          enum:
          - "UpgradeFindings"
        obstacles:
          type: "array"
          items:
            type: "string"
          description: "the reasons why the upgrade is impossible, with their remedies"
        notes:
          type: "array"
          items:
            type: "string"
        lags:
          type: "boolean"
          description: "whether this standby cannot be upgraded in place, and must\
            \ be cloned afterwards"
        hold_megabytes:
          type: "integer"
          format: "int64"
          description: "how much WAL the member can retain for the held standby, which\
            \ stays on the old version"
        lost_slots:
          type: "array"
          items:
            type: "string"
          description: "on the primary, the logical slots that cannot be carried over"
        pause_seconds:
          type: "integer"
          format: "int64"
          description: "on the primary, the predicted time without writes"
        wal_bytes_per_second:
          type: "integer"
          format: "int64"
      required:
      - "type"
      - "hold_megabytes"
      - "pause_seconds"
      - "wal_bytes_per_second"
    UpgradeRequest:
      description: "The upgrade of all nodes to another major version of PostgreSQL."
      type: "object"
      properties:
        version:
          type: "integer"
          format: "int32"
        hold:
          type: "string"
          description: "the standby that stays on the old version, so that the upgrade\
            \ can be undone. By default, one is chosen if the cluster has at least\
            \ two standbys"
        no_hold:
          type: "boolean"
          description: "upgrade all standbys at once, so that the upgrade cannot be\
            \ undone"
        hold_hours:
          type: "integer"
          format: "int32"
          description: "after how many hours the held standby is upgraded too; by\
            \ default 24"
        max_pause_seconds:
          type: "integer"
          format: "int64"
          description: "abort if the conversion takes longer than this; by default\
            \ three times the predicted time, plus one minute"
        drop_logical_slots:
          type: "boolean"
          description: "accept the loss of the logical slots that cannot be carried\
            \ over"
        trust_schema:
          type: "boolean"
          description: "accept that pg_upgrade can run the functions of ordinary users\
            \ as a superuser"
        no_drain:
          type: "boolean"
          description: "disconnect the clients instead of waiting for their transactions"
      required:
      - "version"
    UpgradeTrial:
      description: "The options of a check before a major upgrade."
      type: "object"
      properties:
        version:
          type: "integer"
          format: "int32"
        trust_schema:
          type: "boolean"
      required:
      - "version"
    Volume:
      description: "Where a member keeps a part of the database."
      type: "object"
      properties:
        tablespace:
          type: "string"
          description: "the OID, or an empty string for the data directory"
        path:
          type: "string"
        device:
          type: "integer"
          format: "int64"
        bytes:
          type: "integer"
          format: "int64"
          description: "the room for a second copy or, for a restored copy, the size"
      required:
      - "tablespace"
      - "path"
      - "device"
      - "bytes"
    WalPosition:
      description: "A position in the WAL."
      type: "object"
      properties:
        timeline:
          type: "integer"
          format: "int64"
        lsn:
          type: "integer"
          format: "int64"
      required:
      - "timeline"
      - "lsn"
    WayBackRequest:
      description: "A request to undo a major upgrade by returning to the standby\
        \ that was held on the old version. All commits since the upgrade are lost."
      type: "object"
      properties:
        no_drain:
          type: "boolean"
          description: "disconnect the clients instead of waiting for their transactions"
    WayBackStandby:
      description: "The standby that keeps the old version after an upgrade."
      type: "object"
      properties:
        member:
          type: "string"
        expected_end:
          type: "string"
          format: "date-time"
          description: "when this standby is expected to be upgraded too, because\
            \ a time or WAL limit is reached"
      required:
      - "member"
      - "expected_end"
